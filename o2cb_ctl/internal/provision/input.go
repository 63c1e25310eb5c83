// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// maxInput has room for the rounds of the largest cluster.
const maxInput = 256 << 20

// readInput decodes the input. Its errors quote no values, which may be passwords.
func readInput(in io.Reader) (input Input, err error) {
	saved, err := io.ReadAll(io.LimitReader(in, maxInput+1))
	if err != nil {
		return input, err
	}
	if len(saved) > maxInput {
		return input, fmt.Errorf("the standard input has more than %d MiB, which is the limit of converge", maxInput>>20)
	}
	text, _ := textfile.Decode(string(saved))
	if offset, err := decodeStrictly(text, &input); err != nil {
		line := 1 + strings.Count(text[:max(0, min(int(offset)-1, len(text)))], "\n")
		return input, fmt.Errorf("the standard input is not the JSON that converge reads: line %d: %w; see: man o2cb_ctl", line, err)
	}
	return input, nil
}

// decodeStrictly refuses unknown keys, repeated keys and surplus text. It returns how many bytes it had read at an error.
func decodeStrictly(text string, input *Input) (offset int64, err error) {
	if syntax, found := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); found {
		return syntax.Offset, syntax
	}
	d, keys := json.NewDecoder(strings.NewReader(text)), map[string]int64{}
	if err := findKeys(d, "", keys); err != nil {
		return d.InputOffset(), err
	}
	d = json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err = d.Decode(input); err == nil {
		return 0, nil
	}
	if wrong, found := errors.AsType[*json.UnmarshalTypeError](err); found {
		return wrong.Offset, err
	}
	unknown, _ := strconv.Unquote(strings.TrimPrefix(err.Error(), "json: unknown field ")) // this error has no type
	return keys[unknown], err
}

// findKeys reads one value of valid JSON, and notes where each key first appears. It fails at a key that its object repeats.
func findKeys(d *json.Decoder, parent string, first map[string]int64) error {
	start, _ := d.Token()
	if start != json.Delim('{') && start != json.Delim('[') {
		return nil
	}
	for seen := map[string]bool{}; d.More(); {
		key := parent
		if start == json.Delim('{') {
			token, _ := d.Token()
			if key, _ = token.(string); first[key] == 0 {
				first[key] = d.InputOffset()
			}
			if parent == "" || parent == "desired" || parent == "nodes" { // package json ignores the case of fields
				key = strings.ToLower(key)
			}
			if seen[key] {
				return fmt.Errorf("the key %.40q is repeated", key)
			}
			seen[key] = true
		}
		if err := findKeys(d, key, first); err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}
