// SPDX-License-Identifier: Apache-2.0

package hanfs

// Addresses returns the package's addresses in the form ADDRESS[/LENGTH][@INTERFACE]. While this node serves the
// package, they are those of its start.
func (p *Package) Addresses() ([]string, error) {
	s, err := p.activeSettings()
	if err != nil {
		return nil, err
	}
	return s.Addresses, nil
}
