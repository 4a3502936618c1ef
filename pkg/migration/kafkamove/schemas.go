package kafkamove

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/migration/registrycopy"
)

func (o *Options) newSchemaCopier(l *journal) (*registrycopy.Copier, error) {
	if to := o.Geminga.RegistryURL; to == "" || to == o.Kafka.RegistryURL {
		return nil, errors.New("name Geminga's schema registry too, with --to-registry, or add --skip schemas")
	}
	open := func(name string, c kafkaclient.Config) (*registrycopy.Registry, error) {
		return registrycopy.New(registrycopy.Options{
			Name: name, URL: c.RegistryURL, TLS: c.RegistryTLS, Authorization: c.RegistryAuthorization, Patience: o.Patience,
		})
	}
	source, sourceErr := open("Kafka", o.Kafka)
	target, targetErr := open("Geminga", o.Geminga)
	return registrycopy.NewCopier(source, target, l), cmp.Or(sourceErr, targetErr)
}

func (j *Job) readSchemas(ctx context.Context, s *survey) (err error) {
	if j.schemas == nil {
		if s.byName["_schemas"] != nil && !j.skips(Schemas) {
			s.findings.Add(migration.Note, "Kafka has a schema registry. --from-registry and --to-registry copy its schemas.")
		}
		return nil
	}
	s.schemas, err = j.schemas.Compare(ctx, s.coversSubject)
	if err == nil && j.withConfigs && !s.isSwitched() {
		err = s.schemas.CompareConfigs(ctx)
	}
	if err != nil {
		return err
	}
	add := func(level migration.Level, text string, subjects []string) {
		if len(subjects) > 0 {
			s.findings.Add(level, text, subjects...)
		}
	}
	add(migration.Blocker, "Geminga's registry has another schema under this version or id.", s.schemas.Conflicts)
	add(migration.Note, "Of the registry's configs, only compatibility and normalize are copied.", s.schemas.OtherConfigs)
	add(migration.Note, "Changes that were made in Geminga's registry are kept.", s.schemas.Kept)
	if !s.allSwitched() {
		s.findings.Add(migration.Note, "Geminga's registry takes no new schemas from clients until the switch.")
	}
	return nil
}

func (s *survey) trySchemas(ctx context.Context) error {
	if s.schemas == nil {
		return nil
	}
	refused, unparsable, err := s.schemas.Try(ctx)
	if len(refused) > 0 {
		s.findings.Add(migration.Gap, "Geminga's registry would refuse a schema.", refused...)
	}
	if len(unparsable) > 0 {
		s.findings.Add(migration.Note, "A schema cannot be parsed together with its references. If it is imported, only Kafka clients "+
			"can decode its records.", unparsable...)
	}
	return err
}

// copySchemas follows copyTopics.
func (j *Job) copySchemas(ctx context.Context, s *survey) error {
	if s.schemas == nil {
		return nil
	}
	refused, err := s.schemas.Apply(ctx)
	if err != nil {
		return err
	}
	s.schemas.Missing = nil
	if len(refused) > 0 {
		s.findings.Add(migration.Gap, "Geminga's registry refuses a schema or a config.", refused...)
	}
	for _, t := range s.topics {
		s.marks[t.name] = t.mark
	}
	return j.setRegistryMode(ctx, s.marks)
}

// setRegistryMode keeps Geminga's registry from giving out ids while Kafka's producers may still get the same ones from theirs.
func (j *Job) setRegistryMode(ctx context.Context, marks map[string]kafkaimport.Mark) error {
	if j.schemas == nil {
		return nil
	}
	return j.schemas.SetImporting(ctx, slices.ContainsFunc(slices.Collect(maps.Values(marks)), kafkaimport.Mark.Copying))
}
