//go:build real

package conform

import (
	"bytes"
	"compress/lzw"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"time"
)

// wrapping has the wrappers of the messages of a peer.
type wrapping struct {
	key       []byte // nil: plaintext
	label     string
	otherKeys [][]byte // accepted in addition to key
}

// decrypt is open with each key.
func (w wrapping) decrypt(b, authenticated []byte) ([]byte, error) {
	for _, key := range w.otherKeys {
		if plain, err := open(key, b, authenticated); err == nil {
			return plain, nil
		}
	}
	return open(w.key, b, authenticated)
}

// compound encodes a compound message.
func compound(messages ...[]byte) []byte {
	b := []byte{typeCompound, byte(len(messages))}
	for _, m := range messages {
		b = binary.BigEndian.AppendUint16(b, uint16(len(m)))
	}
	return append(b, slices.Concat(messages...)...)
}

func compress(plain []byte) []byte {
	var b bytes.Buffer
	w := lzw.NewWriter(&b, lzw.LSB, 8)
	_, err := w.Write(plain)
	if err = errors.Join(err, w.Close()); err != nil {
		panic(err)
	}
	return message(typeCompress, compressed{Buf: b.Bytes()})
}

// inflate is the inverse of compress, without the type byte.
func inflate(b []byte) ([]byte, error) {
	var c compressed
	if _, err := decode(b, &c); err != nil {
		return nil, err
	}
	if c.Algo != 0 {
		return nil, fmt.Errorf("compression algorithm %d", c.Algo)
	}
	return io.ReadAll(lzw.NewReader(bytes.NewReader(c.Buf), lzw.LSB, 8))
}

func checksum(payload []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{typeCRC}, crc32.ChecksumIEEE(payload)), payload...)
}

func labelled(label string, payload []byte) []byte {
	return slices.Concat([]byte{typeLabel, byte(len(label))}, []byte(label), payload)
}

func gcm(key []byte) cipher.AEAD {
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err)
	}
	a, err := cipher.NewGCM(block)
	if err != nil {
		panic(err)
	}
	return a
}

// seal encrypts with a version of the format. Version 0 pads to whole blocks.
func seal(version byte, key, plain, authenticated []byte) []byte {
	if version == 0 {
		pad := aes.BlockSize - len(plain)%aes.BlockSize
		plain = append(slices.Clone(plain), bytes.Repeat([]byte{byte(pad)}, pad)...)
	}
	nonce := make([]byte, 12)
	rand.Read(nonce) // never fails
	return gcm(key).Seal(append([]byte{version}, nonce...), nonce, plain, authenticated)
}

// open is the inverse of seal.
func open(key, b, authenticated []byte) ([]byte, error) {
	if len(b) < 29 || b[0] > 1 {
		return nil, errors.New("not an encrypted payload")
	}
	plain, err := gcm(key).Open(nil, b[1:13], b[13:], authenticated)
	if err != nil || b[0] == 1 || len(plain) == 0 {
		return plain, err
	}
	padding := int(plain[len(plain)-1])
	if padding > len(plain) {
		return nil, errors.New("wrong padding")
	}
	return plain[:len(plain)-padding], nil
}

// packet encodes messages with the wrappers of this peer.
func (w wrapping) packet(messages ...[]byte) []byte {
	b := messages[0]
	if len(messages) > 1 {
		b = compound(messages...)
	}
	if w.key != nil {
		b = seal(1, w.key, b, []byte(w.label))
	}
	if w.label != "" {
		b = labelled(w.label, b)
	}
	return b
}

// stream encodes a message for a stream, without the label header.
func (w wrapping) stream(m []byte) []byte {
	if w.key == nil {
		return m
	}
	header := binary.BigEndian.AppendUint32([]byte{typeEncrypt}, uint32(len(m)+29))
	return append(header, seal(1, w.key, m, append(slices.Clone(header), w.label...))...)
}

// received is a message from a packet.
type received struct {
	kind   byte
	body   []byte
	layers string // what was around it, outermost first: "label encrypt crc compress compound"
	packet []byte // the whole datagram
	parts  int    // messages in the compound, 1 for a bare message
	to     string // the member whose address has received it
	at     time.Time
}

// unwrap returns the messages of a packet.
func (w wrapping) unwrap(datagram []byte) ([]received, error) {
	b, layers := datagram, ""
	if len(b) > 1 && b[0] == typeLabel {
		if len(b) < 2+int(b[1]) {
			return nil, errors.New("truncated label")
		}
		b, layers = b[2+int(b[1]):], "label "
	}
	if w.key != nil {
		plain, err := w.decrypt(b, []byte(w.label))
		if err != nil {
			return nil, err
		}
		b, layers = plain, layers+"encrypt "
	}
	if len(b) > 5 && b[0] == typeCRC {
		if crc32.ChecksumIEEE(b[5:]) != binary.BigEndian.Uint32(b[1:]) {
			return nil, errors.New("wrong checksum")
		}
		b, layers = b[5:], layers+"crc "
	}
	if len(b) > 0 && b[0] == typeCompress {
		plain, err := inflate(b[1:])
		if err != nil {
			return nil, err
		}
		b, layers = plain, layers+"compress "
	}
	return split(b, layers, datagram)
}

func split(b []byte, layers string, datagram []byte) ([]received, error) {
	if len(b) == 0 {
		return nil, errors.New("empty message")
	}
	if b[0] != typeCompound {
		return []received{{kind: b[0], body: b[1:], layers: layers, packet: datagram, parts: 1}}, nil
	}
	if len(b) < 2 || len(b) < 2+2*int(b[1]) {
		return nil, errors.New("truncated compound")
	}
	n := int(b[1])
	lengths, rest := b[2:], b[2+2*n:]
	messages := make([]received, 0, n)
	for i := range n {
		length := int(binary.BigEndian.Uint16(lengths[2*i:]))
		if length == 0 || length > len(rest) {
			return nil, errors.New("empty or truncated part of a compound")
		}
		m, around := rest[:length], layers+"compound "
		rest = rest[length:]
		if m[0] == typeCompress && !strings.Contains(layers, "compress") {
			plain, err := inflate(m[1:])
			if err != nil || len(plain) == 0 {
				return nil, errors.Join(errors.New("invalid compressed part of a compound"), err)
			}
			m, around = plain, around+"compress "
		}
		messages = append(messages, received{kind: m[0], body: m[1:], layers: around, packet: datagram, parts: n})
	}
	return messages, nil
}
