package restore

import (
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/storage/metadata"
)

// packagesInScope returns the parts of their keys. A package belongs to its namespace, and so does not come with a single topic.
func (p *planner) packagesInScope() (all []path) {
	for _, key := range slices.Sorted(maps.Keys(p.Manifest.Lists)) {
		from, isPackage := partsOf(key, metadata.PackagesPrefix, 5)
		if _, inScope := p.scope.rename(from); isPackage && inScope && len(p.scope.from) <= 2 {
			all = append(all, from)
		}
	}
	return all
}

func packageKey(parts path) string {
	return metadata.PackageKey(parts[0], parts[1], parts[2], parts[3], parts[4])
}

// addPackages adds the code of functions and connectors.
func (p *planner) addPackages([]*wholeTopic) error {
	for _, from := range p.packagesInScope() {
		to, _ := p.scope.rename(from)
		toKey := packageKey(to)
		switch {
		case p.Cluster[toKey].Version == 0:
			ops, err := p.listOps(toKey, p.Manifest.Lists[packageKey(from)])
			if err != nil {
				return err
			}
			p.write(toKey, ops...)
		case !p.SkipExisting && !p.isRestored(toKey):
			p.inTheWay = append(p.inTheWay, fmt.Sprintf("%s://%s/%s/%s@%s", to[2], to[0], to[1], to[3], to[4]))
		}
	}
	return nil
}
