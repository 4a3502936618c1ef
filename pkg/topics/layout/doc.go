// Package layout is the model of a scalable topic: its graph of segments, and the decisions about it. It is pure.
//
//	       ┌─▶ 1: 0000-7fff ─┐
//	0: all ┤                 ├─▶ 3: all        a split, then a merge; a segment with children is sealed
//	       └─▶ 2: 8000-ffff ─┘
//
//	Graph    segments, and the changes that replace some by others    graph.go, change.go
//	Record   what the metadata has of a topic                         record.go
//	Assign   which consumer of a group reads which segment            assign.go
//	Decide   when to split and merge                                  rules.go, decide.go
//
// Promises:
//
//   - The active segments have each hash exactly once.
//   - Graph.Readable never has a segment whose ancestors still have a backlog. That keeps the order of a key's messages.
package layout
