package kafkamove

import (
	"context"
	"maps"
	"slices"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/registrycopy"
)

func (j *Job) readSchemas(ctx context.Context, s *survey) (err error) {
	if j.fromRegistry == nil {
		if s.byName["_schemas"] != nil && !j.skips(Schemas) {
			s.findings.Add(migration.Note, "Kafka has a schema registry. --from-registry and --to-registry copy its schemas.")
		}
		return nil
	}
	s.schemas, err = registrycopy.Compare(ctx, j.fromRegistry, j.toRegistry)
	if err != nil {
		return err
	}
	add := func(level migration.Level, text string, subjects []string) {
		if len(subjects) > 0 {
			s.findings.Add(level, text, subjects...)
		}
	}
	add(migration.Blocker, "Geminga's registry has another schema under this version or id.", s.schemas.Conflicts)
	add(migration.Gap, "Geminga's registry has no contexts, so their schemas are not copied.", s.schemas.Contexts)
	add(migration.Note, "Of the registry's configs, only compatibility and normalize are copied.", s.schemas.OtherConfigs)
	if !s.allSwitched() {
		s.findings.Add(migration.Note, "Geminga's registry takes no new schemas from clients until the switch.")
	}
	return nil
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
	if j.toRegistry == nil {
		return nil
	}
	return j.toRegistry.SetImporting(ctx, slices.ContainsFunc(slices.Collect(maps.Values(marks)), kafkaimport.Mark.Copying))
}
