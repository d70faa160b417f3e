// Package testutil has helpers for the tests of several packages. Its API is not stable.
//
// Codec tests start with CodecTest, fuzz targets with CheckMemory.
package testutil
