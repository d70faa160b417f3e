package chart

// Axis describes the values along one side of a chart.
type Axis struct {
	Label string `json:"label"`
	Unit  string `json:"unit,omitempty"`
	// Log selects a logarithmic scale; values must be positive.
	Log bool `json:"log,omitempty"`
	// Free starts the axis near the smallest value instead of 0, unless all values are equal.
	Free bool `json:"free,omitempty"`
}

// title returns the label with the unit.
func (a Axis) title() string {
	if a.Unit == "" {
		return a.Label
	}
	return a.Label + " (" + a.Unit + ")"
}

// Point is one value of a line.
type Point struct {
	X float64 `json:"x"`
	Y float64 `json:"y"`
	// Low and High are the 95 % confidence interval of Y. Both are 0 if Y is exact.
	Low  float64 `json:"low,omitempty"`
	High float64 `json:"high,omitempty"`
}

// Series is one line.
type Series struct {
	Name   string  `json:"name"`
	Points []Point `json:"points"` // sorted by X
	// Expected marks values that are published or calculated, not measured. Their line is dashed.
	Expected bool `json:"expected,omitempty"`
}

// Chart has lines over two axes.
type Chart struct {
	// Key identifies the chart in file names. Default: made of Title.
	Key   string `json:"key,omitempty"`
	Title string `json:"title"`
	X     Axis   `json:"x"`
	Y     Axis   `json:"y"`
	// Steps draws each value until the next one instead of connecting the points.
	Steps  bool     `json:"steps,omitempty"`
	Series []Series `json:"series"`
	// Note explains how to read the chart.
	Note string `json:"note,omitempty"`
}

// Span is a time with one value.
type Span struct {
	From  float64 `json:"from"`
	To    float64 `json:"to"`
	Level int     `json:"level"` // index in the Levels of its Bands
}

// Row has the spans of one object.
type Row struct {
	Name  string `json:"name"`
	Spans []Span `json:"spans"`
	// Marks are times to underline. Their Level is ignored.
	Marks []Span `json:"marks,omitempty"`
}

// Level is a possible value of a span.
type Level struct {
	Name string `json:"name"`
	// Fill is one of the constants.
	Fill Fill `json:"fill"`
}

// Fill is a colour of the page.
type Fill string

// Heat0 to Heat4 are a scale from none to all.
const (
	Good  Fill = "good"
	Bad   Fill = "bad"
	Gone  Fill = "gone"
	Faint Fill = "faint"
	Heat0 Fill = "heat0"
	Heat1 Fill = "heat1"
	Heat2 Fill = "heat2"
	Heat3 Fill = "heat3"
	Heat4 Fill = "heat4"
)

// Bands has rows of spans over time.
type Bands struct {
	// Key is like that of Chart.
	Key    string  `json:"key,omitempty"`
	Title  string  `json:"title"`
	X      Axis    `json:"x"`
	End    float64 `json:"end"` // X ranges from 0 to End
	Levels []Level `json:"levels"`
	Rows   []Row   `json:"rows"`
	// Mark explains the underlined times. It is empty without Marks.
	Mark string `json:"mark,omitempty"`
	Note string `json:"note,omitempty"`
}
