package restore

import "geminga/pkg/schemas/subjects"

// addSubjects adds the registry of Kafka's clients, or the part of the restored topics, before any record can be read.
func (p *planner) addSubjects([]*wholeTopic) error {
	rename := p.scope.renameTopic
	if p.scope.whole() {
		rename = nil
	}
	plan, err := subjects.PlanRestore(p.Manifest.Records, p.Cluster, rename)
	if err != nil {
		return err
	}
	p.inTheWay = append(p.inTheWay, plan.InTheWay...)
	if len(plan.Txns) > 0 {
		p.Txns, p.txnBytes = append(p.Txns, plan.Txns...), maxTxnBytes // so that write begins another
	}
	return nil
}
