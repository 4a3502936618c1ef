package sparemem

import "unsafe"

// regionBlocks keeps the number of mappings far below the kernel's limit.
const regionBlocks = 32

// Pool hands out blocks. Each takes memory only once it is written to.
type Pool struct {
	regions [][]byte
	unused  []byte // of the last region
}

// NewPool returns an error if the kernel cannot take memory back, or if it counts lent memory against a limit.
func NewPool() (*Pool, error) {
	if err := check(); err != nil {
		return nil, err
	}
	return &Pool{}, nil
}

// New returns a block that is ready to be filled.
func (p *Pool) New() (*Block, error) {
	if len(p.unused) < BlockSize {
		region, err := mapRegion((regionBlocks + 1) * BlockSize)
		if err != nil {
			return nil, err
		}
		p.regions = append(p.regions, region)
		p.unused = region[-uintptr(unsafe.Pointer(&region[0]))%BlockSize:] //nolint:gosec // only the alignment is of interest
	}
	b := &Block{data: p.unused[:BlockSize:BlockSize]}
	p.unused = p.unused[BlockSize:]
	return b, nil
}

// Close ends all blocks. Touching one afterwards crashes the process.
func (p *Pool) Close() {
	for _, region := range p.regions {
		unmapRegion(region)
	}
	*p = Pool{}
}
