// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// post sends a message to a webhook. The URL is a secret. So post uses a transport and not an http.Client, which
// would follow redirects and quote the URL in its errors.
func post(ctx context.Context, transport http.RoundTripper, to *url.URL, m message) error {
	format := formatOf(to)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, to.String(), bytes.NewReader(format.body(m)))
	if err != nil {
		return errors.Unwrap(err) // without the URL
	}
	request.Header.Set("Content-Type", "application/json")
	if password, has := to.User.Password(); has || to.User.Username() != "" {
		request.SetBasicAuth(to.User.Username(), password)
	}
	if format == discord || format == discordAsSlack {
		query := to.Query()
		query.Set("wait", "true") // otherwise Discord also confirms a message that it drops
		request.URL.RawQuery = query.Encode()
		request.Header.Set("User-Agent", "DiscordBot (https://github.com/o2cb-go/o2cb, 1)") // it may block other forms
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	accepted := response.StatusCode/100 == 2
	if accepted && format != teamsConnector {
		return nil
	}
	answer, _ := io.ReadAll(io.LimitReader(response.Body, 4096)) // the status is enough
	reason := fmt.Sprintf("status %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	if accepted {
		// A connector answers 200 even if it is throttled, or if its channel is gone.
		if !bytes.Contains(answer, []byte("delivery failed")) && !bytes.Contains(answer, []byte("returned HTTP error")) {
			return nil
		}
		reason = "Teams has not delivered the message"
	}
	return &outputError{reason, oneLine(withoutTokens(string(answer), to), 200)}
}

// withoutTokens removes the longer words of a URL from an answer, because many servers quote the request.
func withoutTokens(answer string, to *url.URL) string {
	const shortestToken = 6
	for word := range strings.FieldsFuncSeq(to.RequestURI(), func(r rune) bool { return strings.ContainsRune("/?&=%", r) }) {
		if len(word) >= shortestToken {
			answer = strings.ReplaceAll(answer, word, "...")
		}
	}
	return answer
}
