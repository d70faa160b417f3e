package relay

// These names serve the tests that use package runtest, which imports this one.

const (
	RecordedMax = recordedMax
)

var (
	DescribeError = describeError
)
