// SPDX-License-Identifier: Apache-2.0

package libo2cb_test

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/definition"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// sharingCase has the values that a case of TestReleasedSharing works on.
type sharingCase struct {
	*testing.T
	text    []byte
	file    *conf.File       // parsed from text
	cluster *cluster.Cluster // like the file's, with a local node and a region
}

func newSharingCase(t *testing.T) sharingCase {
	s := sharingCase{T: t, text: []byte("cluster:\n\tname = web\n\tnode_count = 1\n\n" +
		"node:\n\tname = a\n\tcluster = web\n\tnumber = 0\n\tip_address = 127.0.0.1\n\tip_port = 7777\n")}
	s.file, _ = conf.Parse("cluster.conf", s.text)
	s.cluster = s.file.Cluster("web").Clone()
	s.cluster.Nodes[0].Local = true
	s.cluster.Regions = []cluster.Region{{Name: "0123456789ABCDEF0123456789ABCDEF"}}
	return s
}

func (s sharingCase) must(err error) {
	if s.Helper(); err != nil {
		s.Fatal(err)
	}
}

// changes reports whether change alters what read returns.
func changes[T any](read func() T, change func()) bool {
	before := fmt.Sprintf("%+v", read())
	change()
	return fmt.Sprintf("%+v", read()) != before
}

func (s sharingCase) changesFile(change func()) bool {
	return changes(func() []any { return []any{s.file.Bytes(), *s.file.Cluster("web")} }, change)
}

func (s sharingCase) changesCluster(change func()) bool {
	return changes(func() cluster.Cluster { return *s.cluster }, change)
}

// checkOnline returns a function that asks one DryRun for the cluster that it would bring online.
func (s sharingCase) checkOnline() func() *cluster.Cluster {
	dry := libo2cb.NewDryRun(libo2cb.Options{Root: s.TempDir(), File: s.file, LocalNode: "a"})
	return func() *cluster.Cluster {
		c, err := dry.CheckOnline(s.Context(), "web")
		s.must(err)
		return c
	}
}

func (s sharingCase) between(have, want *cluster.Cluster) *plan.Plan {
	p, err := plan.Between(have, want)
	s.must(err)
	return p
}

// TestReleasedSharing records which arguments and results share memory with the library. Programs rely on both
// kinds, and the compiler notices no change. So do not move a case to the other list: that breaks a released program.
func TestReleasedSharing(t *testing.T) {
	type cases map[string]func(sharingCase) (shared bool)
	shared := cases{
		"Options.File": func(s sharingCase) bool {
			return changes(s.checkOnline(), func() {
				c := s.file.Cluster("web") // as in docs/compatibility.md
				c.Node("a").Port = 7778
				s.must(s.file.Put(c))
			})
		},
		"Cluster.Node":   func(s sharingCase) bool { return s.cluster.Node("a") == &s.cluster.Nodes[0] },
		"Cluster.Local":  func(s sharingCase) bool { return s.cluster.Local() == &s.cluster.Nodes[0] },
		"Cluster.Region": func(s sharingCase) bool { return s.cluster.Region(s.cluster.Regions[0].Name) == &s.cluster.Regions[0] },
		"Cluster.LocalNode": func(s sharingCase) bool {
			n, _ := s.cluster.LocalNode("a")
			return n == &s.cluster.Nodes[0]
		},
		"Plan.Have":       func(s sharingCase) bool { return s.between(s.cluster, s.cluster.Clone()).Have == s.cluster },
		"Plan.Want.Nodes": func(s sharingCase) bool { return &s.between(nil, s.cluster).Want.Nodes[0] == &s.cluster.Nodes[0] },
		"plan.Backwards":  func(s sharingCase) bool { return plan.Backwards(s.cluster, nil).Have == s.cluster },
		"Plan.Live, if all steps are live": func(s sharingCase) bool {
			p := s.between(nil, s.cluster)
			return p.Live() == p
		},
		"the plan of Preview.Live": func(s sharingCase) bool {
			p := &libo2cb.Preview{Plan: s.between(nil, s.cluster)}
			return p.Live().Plan == p.Plan
		},
		"Interrupted.Taken": func(s sharingCase) bool {
			i := plan.Interrupted{Standing: 1}
			i.Plan = s.between(nil, s.cluster)
			return &i.Taken()[0] == &i.Plan.Steps[0]
		},
		"settings.Plain of a plain text": func(sharingCase) bool {
			text := []byte("O2CB_ENABLED=true\n")
			return &settings.Plain(text)[0] == &text[0]
		},
	}
	copied := cases{
		"the text of conf.Parse": func(s sharingCase) bool { return s.changesFile(func() { clear(s.text) }) },
		"File.Bytes":             func(s sharingCase) bool { return s.changesFile(func() { clear(s.file.Bytes()) }) },
		"File.Plain":             func(s sharingCase) bool { return s.changesFile(func() { clear(s.file.Plain()) }) },
		"File.Cluster":           func(s sharingCase) bool { return s.changesFile(func() { s.file.Cluster("web").Nodes[0].Port++ }) },
		"File.Clusters":          func(s sharingCase) bool { return s.changesFile(func() { s.file.Clusters()[0].Nodes[0].Port++ }) },
		"File.Findings": func(sharingCase) bool {
			file, found := conf.Parse("cluster.conf", []byte("wrong\n"))
			return changes(file.Findings, func() { found[0].Found, file.Findings()[0].Found = "a", "b" })
		},
		"conf.Format": func(s sharingCase) bool {
			text, err := conf.Format(s.file)
			s.must(err)
			return s.changesFile(func() { clear(text) })
		},
		"File.Put": func(s sharingCase) bool {
			s.must(s.file.Put(s.cluster))
			return s.changesFile(func() { s.cluster.Nodes[0].Port++ })
		},
		"File.AddClusters": func(s sharingCase) bool {
			s.must(s.file.RemoveCluster("web"))
			s.must(s.file.AddClusters(s.cluster))
			return s.changesFile(func() { s.cluster.Nodes[0].Port++ })
		},
		"a cluster from before an edit": func(s sharingCase) bool {
			c := s.file.Cluster("web")
			return changes(func() cluster.Cluster { return *c }, func() { s.must(s.file.SetNodeAttribute("web", "a", "ip_port", "7778")) })
		},
		"a cluster of Options.File": func(s sharingCase) bool {
			return changes(s.checkOnline(), func() { s.file.Cluster("web").Node("a").Port++ })
		},
		"DryRun.CheckOnline": func(s sharingCase) bool {
			check := s.checkOnline()
			return s.changesFile(func() { check().Nodes[0].Port++ }) || changes(check, func() { check().Nodes[0].Port++ })
		},
		"Cluster.Clone": func(s sharingCase) bool {
			c := s.cluster.Clone()
			return s.changesCluster(func() { clear(c.Nodes); clear(c.Regions) })
		},
		"cluster.WithRegions": func(s sharingCase) bool {
			return s.changesCluster(func() { clear(cluster.WithRegions(s.cluster.Regions, nil)) })
		},
		"cluster.WithoutRegions": func(s sharingCase) bool {
			return s.changesCluster(func() { clear(cluster.WithoutRegions(s.cluster.Regions, nil)) })
		},
		"cluster.TimingSettings": func(sharingCase) bool {
			return changes(cluster.TimingSettings, func() { clear(cluster.TimingSettings()) })
		},
		"Plan.Want": func(s sharingCase) bool { return s.between(nil, s.cluster).Want == s.cluster },
		"Preview.Live": func(s sharingCase) bool {
			p := &libo2cb.Preview{Plan: s.between(nil, s.cluster)}
			return p.Live() == p
		},
		"the text of definition.Read": func(s sharingCase) bool {
			text, err := (&definition.Definition{Clusters: s.file.Clusters()}).Write(definition.TOML)
			s.must(err)
			d, found := definition.Read("web.toml", text)
			s.must(found.Err())
			return changes(func() *cluster.Cluster { return d.Clusters[0] }, func() { clear(text) })
		},
		"the text of settings.Parse": func(sharingCase) bool {
			text := []byte("O2CB_BOOTCLUSTER=web\n")
			parsed, _ := settings.Parse("o2cb", text)
			return changes(func() settings.Settings { return *parsed }, func() { clear(text) })
		},
		"settings.Asked": func(sharingCase) bool { return changes(settings.Asked, func() { clear(settings.Asked()) }) },
	}
	for want, all := range map[bool]cases{true: shared, false: copied} {
		for name, isShared := range all {
			t.Run(name, func(t *testing.T) {
				if got := isShared(newSharingCase(t)); got != want {
					t.Errorf("shared with the caller: %t; in the last release: %t", got, want)
				}
			})
		}
	}
}
