package subjects

import (
	"context"
	"fmt"
	"slices"
)

// Import is the mode in which requests bring their ids, and are not checked for compatibility.
const Import = "IMPORT"

const (
	readWrite        = "READWRITE"
	readOnlyOverride = "READONLY_OVERRIDE" // of the registry: whatever a subject has

	transitive = "_TRANSITIVE"
)

var (
	modeNames  = []string{readWrite, "READONLY", readOnlyOverride, Import}
	levelNames = []string{"NONE", "BACKWARD", "FORWARD", "FULL", "BACKWARD_TRANSITIVE", "FORWARD_TRANSITIVE", "FULL_TRANSITIVE"}
)

func (s *State) checkMode(subject string, allowed ...string) error {
	if mode := s.InForce(subject).Mode; !slices.Contains(allowed, mode) {
		return fmt.Errorf("%w: the mode is %s", ErrNotPermitted, mode)
	}
	return nil
}

// Configure edits the level and the normalizing of a subject, or with "" of the registry.
func (r *Registry) Configure(ctx context.Context, subject string, edit func(*Settings)) error {
	return r.change(ctx, func(s *State, out changes) error {
		own := s.Own(subject)
		edit(&own)
		if own.Level != "" && !slices.Contains(levelNames, own.Level) {
			return fmt.Errorf("%w %.40q: it must be one of %v", ErrBadLevel, own.Level, levelNames)
		}
		if err := s.checkMode(subject, readWrite, Import); err != nil {
			return err
		}
		return s.save(own, out)
	})
}

// SetMode removes the mode if it is empty. Import needs force where clients have registered something.
func (r *Registry) SetMode(ctx context.Context, subject, mode string, force bool) error {
	if mode != "" && !slices.Contains(modeNames, mode) {
		return fmt.Errorf("%w %.40q: it must be one of %v", ErrBadMode, mode, modeNames)
	}
	return r.change(ctx, func(s *State, out changes) error {
		if mode == Import && !force && s.InForce(subject).Mode != Import {
			_, local := SplitContext(subject)
			for v := range s.Below(subject) {
				if isOfClient(v) && (local == "" || subject == v.Subject) {
					return fmt.Errorf("%w: there is %s already; force=true imports beside it", ErrNotPermitted, v)
				}
			}
		}
		own := s.Own(subject)
		own.Mode = mode
		return s.save(own, out)
	})
}

func (s *State) save(own Settings, out changes) error {
	switch none := (Settings{Subject: own.Subject}); {
	case own == none:
		out.delete(&own)
	case s.Size.Settings >= MaxVersions && s.Own(own.Subject) == none:
		return fmt.Errorf("%w: %d subjects have a level or a mode", ErrFull, MaxVersions)
	default:
		out.put(&own)
	}
	return nil
}
