package cpus

import (
	"math"
	"os"
	"testing"
	"testing/fstest"
)

func TestQuotaIsTheLowestOfTheCgroupAndItsAncestors(t *testing.T) {
	for name, tc := range map[string]struct {
		groups string
		files  map[string]string
		want   float64
	}{
		"no cgroups":  {"", nil, math.Inf(1)},
		"unlimited":   {"0::/\n", map[string]string{"cpu.max": "max 100000\n"}, math.Inf(1)},
		"a container": {"0::/\n", map[string]string{"cpu.max": "50000 100000\n"}, 0.5},
		"a service in a slice": {"0::/games.slice/node.service\n", map[string]string{
			"games.slice/cpu.max": "150000 100000\n", "games.slice/node.service/cpu.max": "400000 100000\n",
		}, 1.5},
		"version 1, with the host's path": {"5:cpuset:/\n4:cpu,cpuacct:/docker/abc\n0::/\n", map[string]string{
			"cpu/cpu.cfs_quota_us": "200000\n", "cpu/cpu.cfs_period_us": "100000\n",
		}, 2},
		"version 1, unlimited": {"1:cpu:/\n", map[string]string{"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}, math.Inf(1)},
	} {
		tree, root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(tc.groups)}}, t.TempDir()
		for file, text := range tc.files {
			tree["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if err := os.CopyFS(root, tree); err != nil {
			t.Fatal(err)
		}
		if got := readQuota(root); got != tc.want {
			t.Errorf("%s: the quota is %v, want %v", name, got, tc.want)
		}
	}
}
