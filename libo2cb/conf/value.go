// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// This file converts between a value and its raw bytes in the file. The only
// escape is a backslash before a newline, which continues the value on the next
// line.

// trailing is the white space that the C tools trim from the end of a value. They use GLib's
// g_ascii_isspace, which excludes the vertical tab.
const trailing = " \t\r\n\f"

// decode converts the raw bytes of a value. If atEOF is set, the value ends with the file, and a
// final backslash is dropped.
func decode(raw string, atEOF bool) string {
	if n := len(raw); n > 0 && isWordByte(raw[n-1]) && strings.IndexByte(raw, '\\') < 0 {
		return raw // nearly every value
	}
	if atEOF {
		raw = strings.TrimSuffix(raw, `\`)
	}
	return strings.TrimRight(strings.ReplaceAll(raw, "\\\n", "\n"), trailing)
}

// encode is the inverse of decode, for a value that is followed by a newline. It adds a blank after
// a final backslash, which would otherwise continue the line. The C tools omit that blank, and so
// change the file's meaning.
func encode(value string) string {
	raw := strings.ReplaceAll(value, "\n", "\\\n")
	if strings.HasSuffix(raw, `\`) {
		return raw + " "
	}
	return raw
}

// checkValue refuses a value that the file format cannot represent.
func checkValue(value string) error {
	switch {
	case strings.Contains(value, "\x00"):
		return fmt.Errorf("value %q: a NUL byte ends the file for the C tools", value)
	case strings.TrimLeft(value, " \t") != value || strings.TrimRight(value, trailing) != value:
		return fmt.Errorf("value %q: readers drop spaces at its ends", value)
	}
	return nil
}

// Errors returned by parseNumber.
var (
	errNotDecimal = errors.New("not a decimal number")
	errOutOfRange = errors.New("out of range")
)

// parseNumber parses a number as the C tools do, with a 64-bit strtoul(3) in base 10. White space
// and one sign may precede the digits, and nothing may follow them. A minus sign negates modulo
// 2^64.
func parseNumber(text string, most uint64) (uint64, error) {
	if n, err := strconv.ParseUint(text, 10, 64); err == nil && n <= most {
		return n, nil // nearly every number
	}
	digits := strings.TrimLeft(text, " \t\n\v\f\r")
	negative := strings.HasPrefix(digits, "-")
	if negative || strings.HasPrefix(digits, "+") {
		digits = digits[1:]
	}
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return 0, errNotDecimal
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return 0, errOutOfRange
	}
	if negative {
		n = -n
	}
	if n > most {
		return 0, errOutOfRange
	}
	return n, nil
}
