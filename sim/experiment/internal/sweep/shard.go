package sweep

import (
	"fmt"
	"strconv"
	"strings"
)

// Shard is one of several equal parts of a sweep. Index is its number, from 1 to Of. The zero value
// is the whole sweep.
type Shard struct{ Index, Of int }

// shardsMax is the maximum number of shards. Merge needs an open file for each.
const shardsMax = 10_000

// ParseShard parses a shard in the form "2/8".
func ParseShard(s string) (Shard, error) {
	a, b, _ := strings.Cut(s, "/")
	index, err := strconv.Atoi(a)
	of, err2 := strconv.Atoi(b)
	if err != nil || err2 != nil || index < 1 || of < index || of > shardsMax {
		return Shard{}, fmt.Errorf("invalid shard %q: want a value such as 1/8 or 8/8", s)
	}
	return Shard{index, of}, nil
}

// String returns the shard in the form "2/8".
func (s Shard) String() string { return fmt.Sprintf("%d/%d", max(1, s.Index), max(1, s.Of)) }

// first returns the index of the first point in the shard.
func (s Shard) first() int { return max(1, s.Index) - 1 }

// step returns the distance between two points in the shard.
func (s Shard) step() int { return max(1, s.Of) }

// count returns how many of the given number of points are in the shard.
func (s Shard) count(points int) int {
	return max(0, (points-s.first()+s.step()-1)/s.step())
}

// jobIndex describes the environment variables in which a scheduler stores the index of an array
// job.
type jobIndex struct {
	scheduler              string
	index, first, last, of string // names of variables; some schedulers lack first, last or of
	from                   int    // first index if there is no variable for it
}

// jobIndexes lists the supported schedulers.
var jobIndexes = []jobIndex{
	{scheduler: "Slurm", index: "SLURM_ARRAY_TASK_ID", first: "SLURM_ARRAY_TASK_MIN", of: "SLURM_ARRAY_TASK_COUNT"},
	{scheduler: "Grid Engine", index: "SGE_TASK_ID", first: "SGE_TASK_FIRST", last: "SGE_TASK_LAST", from: 1},
	{scheduler: "LSF", index: "LSB_JOBINDEX", last: "LSB_JOBINDEX_END", from: 1},
	{scheduler: "Kubernetes", index: "JOB_COMPLETION_INDEX"},
	{scheduler: "AWS Batch", index: "AWS_BATCH_JOB_ARRAY_INDEX", of: "AWS_BATCH_JOB_ARRAY_SIZE"},
	{scheduler: "Google Batch", index: "BATCH_TASK_INDEX", of: "BATCH_TASK_COUNT"},
	{scheduler: "Cloud Run", index: "CLOUD_RUN_TASK_INDEX", of: "CLOUD_RUN_TASK_COUNT"},
	{scheduler: "GitLab", index: "CI_NODE_INDEX", of: "CI_NODE_TOTAL", from: 1},
}

// ShardFromEnvironment returns the shard for the current array job of a scheduler. of is the number
// of shards; if it is 0, the scheduler must provide the number. lookup is os.LookupEnv.
func ShardFromEnvironment(of int, lookup func(name string) (string, bool)) (Shard, error) {
	number := func(name string) (int, bool) {
		text, there := lookup(name)
		v, err := strconv.Atoi(text)
		return v, name != "" && there && err == nil
	}
	for _, j := range jobIndexes {
		index, there := number(j.index)
		if !there {
			continue
		}
		first, known := number(j.first)
		if !known {
			first = j.from
		}
		shards := of
		if n, known := number(j.of); known && shards == 0 {
			shards = n
		}
		if last, known := number(j.last); known && shards == 0 {
			shards = last - first + 1
		}
		s := Shard{index - first + 1, shards}
		switch {
		case shards == 0:
			return Shard{}, fmt.Errorf("%s is %d, but the number of jobs is unknown: use -shard auto/8, for example", j.index, index)
		case s.Index < 1 || s.Index > s.Of:
			return Shard{}, fmt.Errorf("%s is %d, which is out of range for %d jobs numbered from %d", j.index, index, shards, first)
		}
		return s, nil
	}
	var names []string
	for _, j := range jobIndexes {
		names = append(names, j.index)
	}
	return Shard{}, fmt.Errorf("not in an array job: none of %s is set", strings.Join(names, ", "))
}
