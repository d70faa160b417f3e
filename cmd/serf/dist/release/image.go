package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io/fs"
	"os"
	"strings"
	"time"
)

const (
	// imageUser is the user and group of the agent in the container. Images without a user
	// database of their own usually have this number for an unprivileged user.
	imageUser = 65532

	indexType    = "application/vnd.oci.image.index.v1+json"
	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar"
)

type object = map[string]any

// writeImage writes an image with several architectures. Each of programs has the form
// ARCHITECTURE=PATH. The file is an OCI layout and a Docker archive.
func (s source) writeImage(licenses, output string, programs []string) error {
	licensesContent, err := os.ReadFile(licenses)
	if err != nil {
		return err
	}
	i := image{source: s, tag: strings.ReplaceAll(s.version, "+", "-")} // tags have no plus sign
	for _, p := range programs {
		architecture, path, _ := strings.Cut(p, "=")
		program, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := i.add(architecture, imageLayer(program, licensesContent)); err != nil {
			return err
		}
	}
	var packed bytes.Buffer
	if err := writeTar(&packed, s.time, i.files()); err != nil {
		return err
	}
	return os.WriteFile(output, packed.Bytes(), 0o644)
}

// imageLayer returns the files that the container sees.
func imageLayer(program, licenses []byte) []file {
	return []file{
		{name: "etc/", mode: 0o755},
		{name: "etc/group", mode: 0o644, content: []byte("root:x:0:\n_serf:x:65532:\n")},
		{name: "etc/passwd", mode: 0o644, content: []byte("root:x:0:0:root:/:/sbin/nologin\n" +
			"_serf:x:65532:65532:serf:/var/lib/serf:/sbin/nologin\n")},
		{name: "etc/serf/", mode: 0o755},
		{name: "run/", mode: 0o755},
		{name: "run/serf/", mode: 0o755, owner: imageUser},
		{name: "tmp/", mode: 0o777 | fs.ModeSticky},
		{name: "usr/", mode: 0o755},
		{name: "usr/bin/", mode: 0o755},
		{name: "usr/bin/serf", mode: 0o755, content: program},
		{name: "usr/share/", mode: 0o755},
		{name: "usr/share/doc/", mode: 0o755},
		{name: "usr/share/doc/serf/", mode: 0o755},
		{name: "usr/share/doc/serf/copyright", mode: 0o644, content: licenses},
		{name: "var/", mode: 0o755},
		{name: "var/lib/", mode: 0o755},
		{name: "var/lib/serf/", mode: 0o750, owner: imageUser},
	}
}

// blobs are the files of an image that are named after their hashes.
type blobs []file

// add adds a blob and returns its descriptor.
func (b *blobs) add(mediaType string, content []byte) object {
	hash := sha256.Sum256(content)
	name := hex.EncodeToString(hash[:])
	*b = append(*b, file{name: "blobs/sha256/" + name, mode: 0o644, content: content})
	return object{"mediaType": mediaType, "digest": "sha256:" + name, "size": len(content)}
}

// encode returns a value in JSON.
func encode(value any) []byte {
	content, _ := json.Marshal(value) // texts, numbers, lists and objects can always be encoded
	return content
}

// image collects the parts of an image.
type image struct {
	source
	tag       string
	blobs     blobs
	manifests []object // a descriptor for each architecture
	docker    []object // the same for the format of Docker
}

// add adds an architecture with one layer.
func (i *image) add(architecture string, layerFiles []file) error {
	var layer bytes.Buffer
	if err := writeTar(&layer, i.time, layerFiles); err != nil {
		return err
	}
	first := len(i.blobs)
	layerBlob := i.blobs.add(layerType, layer.Bytes())
	configBlob := i.blobs.add(configType, encode(i.imageConfig(architecture, layerBlob["digest"])))
	manifestBlob := i.blobs.add(manifestType, encode(object{
		"schemaVersion": 2, "mediaType": manifestType, "config": configBlob, "layers": []object{layerBlob},
	}))
	manifestBlob["platform"] = object{"architecture": architecture, "os": "linux"}
	i.manifests = append(i.manifests, manifestBlob)

	name := "serf:" + i.tag
	if len(i.docker) > 0 { // in the format of Docker, a name stands for one architecture
		name += "-" + architecture
	}
	i.docker = append(i.docker, object{
		"Config": i.blobs[first+1].name, "RepoTags": []string{name}, "Layers": []string{i.blobs[first].name},
	})
	return nil
}

// files completes the image and returns its files.
func (i *image) files() []file {
	indexBlob := i.blobs.add(indexType, encode(object{"schemaVersion": 2, "mediaType": indexType, "manifests": i.manifests}))
	indexBlob["annotations"] = object{
		"org.opencontainers.image.ref.name": i.tag,
		// Docker and containerd use this name after an import.
		"io.containerd.image.name": "docker.io/library/serf:" + i.tag,
	}
	files := []file{{name: "blobs/", mode: 0o755}, {name: "blobs/sha256/", mode: 0o755}}
	files = append(files, i.blobs...)
	return append(files,
		file{name: "index.json", mode: 0o644, content: encode(object{"schemaVersion": 2, "mediaType": indexType, "manifests": []object{indexBlob}})},
		file{name: "manifest.json", mode: 0o644, content: encode(i.docker)},
		file{name: "oci-layout", mode: 0o644, content: encode(object{"imageLayoutVersion": "1.0.0"})})
}

// imageConfig describes how to run the program.
func (s source) imageConfig(architecture string, layer any) object {
	created := s.time.Format(time.RFC3339)
	return object{
		"created": created, "architecture": architecture, "os": "linux",
		"config": object{
			"User":         "65532:65532",
			"Env":          []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
			"Entrypoint":   []string{"/usr/bin/serf"},
			"Cmd":          []string{"agent", "-config-dir=/etc/serf"},
			"ExposedPorts": object{"7946/tcp": object{}, "7946/udp": object{}},
			"StopSignal":   "SIGINT", // the agent leaves the cluster
			"Labels": object{
				"org.opencontainers.image.version":  s.version,
				"org.opencontainers.image.revision": s.commit,
				"org.opencontainers.image.licenses": "Apache-2.0",
			},
		},
		"rootfs":  object{"type": "layers", "diff_ids": []any{layer}},
		"history": []object{{"created": created, "created_by": "make oci"}},
	}
}
