// Package chart draws line charts and timelines as SVG in a single HTML page, without scripts,
// fonts or other external resources. Its API is not stable.
//
// Start with Chart or Bands. Both are plain data that can be stored as JSON, and have a method
// HTML. Page writes a complete document.
//
// # Model
//
// A Chart has lines over two axes. Bands has rows of spans over time, such as the status of each
// member. Colours follow the light or dark scheme of the reader. They never carry the meaning
// alone: lines also have different marks, and a table repeats all values.
//
// # Limits
//
// A table has at most rowsMax rows, evenly selected. Lines always use all points.
package chart
