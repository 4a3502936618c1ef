package schemaregistry

import (
	"cmp"
	"fmt"
	"strings"

	"geminga/pkg/schemas/subjects"
)

type config struct {
	Level     string `json:"compatibilityLevel"`
	Normalize *bool  `json:"normalize,omitempty"`
}

type mode struct {
	Mode string `json:"mode"`
}

// inherits reports whether the answer is what is in force. The settings of a context are asked for in place of the registry's.
func (c *call) inherits() bool {
	return c.subject == c.context || c.subject == "" || c.flag("defaultToGlobal")
}

func getConfig(c *call) (any, error) { return c.config(errNoLevel) }

func (c *call) config(absent error) (any, error) {
	return c.find(func(s *subjects.State) (any, error) {
		if own := s.Own(c.subject); own.Level == "" && own.Normalize == nil && !c.inherits() {
			return nil, fmt.Errorf("%w: %.300q", absent, c.subject)
		}
		inForce := s.InForce(c.subject)
		return config{inForce.Level, inForce.Normalize}, nil
	})
}

// putConfig refuses the settings that would have no effect, unless they are off.
func putConfig(c *call) (any, error) {
	var body map[string]any
	if err := c.readBody(&body); err != nil {
		return nil, err
	}
	var given subjects.Settings
	for name, value := range body {
		level, _ := value.(string)
		switch on, isBool := value.(bool); {
		case (name == "compatibility" || name == "compatibilityLevel") && level != "":
			given.Level = strings.ToUpper(level)
		case name == "normalize" && isBool:
			given.Normalize = &on
		case value != nil && value != false && value != "":
			return nil, fmt.Errorf("%w: %.40q cannot be set so; this registry has compatibility, a text, and normalize, a boolean",
				subjects.ErrBadLevel, name)
		}
	}
	return body, c.registry.Configure(c.ctx, c.subject, func(own *subjects.Settings) {
		own.Level, own.Normalize = cmp.Or(given.Level, own.Level), cmp.Or(given.Normalize, own.Normalize)
	})
}

func deleteConfig(c *call) (any, error) {
	before, err := c.config(subjects.ErrNoSubject)
	if err != nil {
		return nil, err
	}
	return before, c.registry.Configure(c.ctx, c.subject, func(own *subjects.Settings) { own.Level, own.Normalize = "", nil })
}

func getMode(c *call) (any, error) { return c.mode(errNoMode) }

func (c *call) mode(absent error) (any, error) {
	return c.find(func(s *subjects.State) (any, error) {
		if s.Own(c.subject).Mode == "" && !c.inherits() {
			return nil, fmt.Errorf("%w: %.300q", absent, c.subject)
		}
		return mode{s.InForce(c.subject).Mode}, nil
	})
}

func putMode(c *call) (any, error) {
	var body mode
	if err := c.readBody(&body); err != nil {
		return nil, err
	}
	if body.Mode == "" {
		return nil, fmt.Errorf("%w: the body names none", subjects.ErrBadMode)
	}
	return body, c.registry.SetMode(c.ctx, c.subject, strings.ToUpper(body.Mode), c.flag("force"))
}

func deleteMode(c *call) (any, error) {
	before, err := c.mode(subjects.ErrNoSubject)
	if err != nil {
		return nil, err
	}
	return before, c.registry.SetMode(c.ctx, c.subject, "", false)
}

// getClusterID names the registry as Confluent's does by default, since tools use that name in their role bindings.
func getClusterID(c *call) (any, error) {
	clusters := map[string]string{"kafka-cluster": c.ClusterID(c.ctx), "schema-registry-cluster": "schema-registry"}
	return map[string]any{"id": "", "scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
}

func getBuild(c *call) (any, error) {
	return map[string]string{"version": c.Version, "commitId": c.Commit}, nil
}
