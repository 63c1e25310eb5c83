// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// A chat is a mock of a service. It returns the text that its users see, or the rule that a request breaks.
type chat func(r *http.Request, body []byte) (shown string, err error)

func rule(holds bool, text string) error {
	if holds {
		return nil
	}
	return errors.New(text)
}

func within(text string, limit int) error {
	length := len(utf16.Encode([]rune(text)))
	return rule(0 < length && length <= limit, fmt.Sprint("the text has the length ", length))
}

// Slack: "Basic message formatting", and "Truncating really long messages".
func mockSlack(_ *http.Request, body []byte) (string, error) {
	var m struct{ Text string }
	err := json.Unmarshal(body, &m)
	return html.UnescapeString(m.Text), errors.Join(err, within(m.Text, 4000), rule(!strings.ContainsAny(m.Text, "<>"), "unescaped control characters"))
}

// Mattermost: "Incoming webhooks".
func mockMattermost(_ *http.Request, body []byte) (string, error) {
	var m struct{ Text string }
	err := json.Unmarshal(body, &m)
	return m.Text, errors.Join(err, within(m.Text, 16383))
}

// Discord: "Execute Webhook".
func mockDiscord(r *http.Request, body []byte) (string, error) {
	var m struct {
		Content, Text string
		Mentions      *struct{ Parse []string } `json:"allowed_mentions"`
	}
	err := json.Unmarshal(body, &m)
	if strings.HasSuffix(r.URL.Path, "/slack") {
		m.Content = m.Text
	}
	mentionsOff := m.Mentions != nil && len(m.Mentions.Parse) == 0
	return m.Content, errors.Join(err, within(m.Content, 2000), rule(r.URL.Query().Get("wait") == "true", "a lost message gives no error"),
		rule(mentionsOff || !strings.Contains(m.Content, "@everyone"), "mentions all users"))
}

// Google Chat: "spaces.messages.create".
func mockGoogleChat(_ *http.Request, body []byte) (string, error) {
	var m struct{ Text string }
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&m)
	return m.Text, errors.Join(err, rule(len(body) <= 32000, "too large"), rule(!strings.Contains(m.Text, "<users/all>"), "mentions all users"))
}

// Teams: "Create and send messages", and the limits of the connector "Microsoft Teams". Without a card it shows nothing.
func mockTeams(_ *http.Request, body []byte) (shown string, err error) {
	var m struct {
		Type        string
		Attachments []struct {
			ContentType string
			Content     struct {
				Type, Version string
				Body          []struct {
					Text    string
					Inlines []struct{ Text string }
				}
			}
		}
	}
	err = json.Unmarshal(body, &m)
	for _, a := range m.Attachments {
		isCard := a.ContentType == "application/vnd.microsoft.card.adaptive" && a.Content.Type == "AdaptiveCard" && a.Content.Version == "1.2"
		err, shown = errors.Join(err, rule(isCard, "not a card")), fmt.Sprint(a.Content.Body)
	}
	return shown, errors.Join(err, rule(m.Type == "message", "not a message"), rule(len(body) <= 28000, "too large"))
}

// recorder is a transport that keeps the request, and uses no network.
type recorder struct {
	request *http.Request
	body    []byte
	answer  string
}

func (r *recorder) RoundTrip(request *http.Request) (_ *http.Response, err error) {
	r.request = request
	r.body, err = io.ReadAll(request.Body)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(r.answer))}, err
}

func posted(t *testing.T, address string, m message) (r recorder) {
	t.Helper()
	to, _ := url.Parse(address)
	if err := post(t.Context(), &r, to, m); err != nil || !strings.HasPrefix(r.request.URL.String(), address) {
		t.Fatalf("%s: %v, %v", address, r.request, err)
	}
	return r
}

func TestTeamsErrorWithStatusOK(t *testing.T) {
	const throttled = "Microsoft Teams endpoint returned HTTP error 429"
	for _, c := range []struct {
		host, answer string
		fails        bool
	}{
		{"shop.webhook.office.com", "1", false},
		{"shop.webhook.office.com", throttled, true},
		{"shop.webhook.office.com", "Webhook message delivery failed with error: not found", true},
		{"chat.example.org", throttled, false},
	} {
		err := post(t.Context(), &recorder{answer: c.answer}, &url.URL{Scheme: "https", Host: c.host}, awkward())
		if (err != nil) != c.fails || c.fails && outputOf(err) != c.answer {
			t.Errorf("%+v: got %v", c, withOutput(err))
		}
	}
}

// outage returns alpha's verdict on a cluster in which some groups are down.
func outage(groups int, output string) verdict.Cluster {
	c := verdict.Cluster{Verdict: verdict.Healthy}
	c.Cluster = &libo2cb.ClusterStatus{Name: "shop", Nodes: []libo2cb.NodeStatus{{Name: "alpha", Local: true}}}
	for i := range groups {
		name := fmt.Sprint("web", i)
		c.Verdict = verdict.Down
		c.Problems = append(c.Problems, verdict.Problem{Groups: []string{name}, Result: doctor.Result{Found: name + " has failed: " + output, Fix: "clinit clear " + name}})
	}
	return c
}

func TestChatServices(t *testing.T) {
	var messages []message
	for _, groups := range []int{1, 8, 50} {
		for _, output := range []string{"x", "<&>", "語語語", "🔥🔥🔥", `"\`, "@everyone <users/all> <!channel> ```"} {
			output = strings.Repeat(output, 200)
			s := state{Events: map[string]string{}}
			for i := range groups {
				s.Events[fmt.Sprint("group ", i)] = fmt.Sprint("web", i, " has moved: ", output)
			}
			messages = append(messages, compose(outage(groups, output), &s, time.Now()))
		}
	}
	for address, service := range map[string]chat{
		"https://hooks.slack.com/services/T0/B0/x":                              mockSlack,
		"https://chat.example.org/hooks/x":                                      mockMattermost,
		"https://discord.com/api/webhooks/1/x?thread_id=2":                      mockDiscord,
		"https://ptb.DiscordApp.com/api/v10/webhooks/1/x/slack":                 mockDiscord,
		"https://chat.googleapis.com/v1/spaces/A/messages?key=k&token=x%3D":     mockGoogleChat,
		"https://example.webhook.office.com/webhookb2/x":                        mockTeams,
		"https://example.logic.azure.com:443/workflows/1?sp=%2Frun&sig=x":       mockTeams,
		"https://example.environment.api.powerplatform.com:443/powerautomate/x": mockTeams,
	} {
		for i, m := range messages {
			r := posted(t, address, m)
			shown, err := service(r.request, r.body)
			for _, want := range []string{"cluster shop is down", "web0 has moved", "web0 has failed", "Sent by alpha", "o2cb_ctl status"} {
				err = errors.Join(err, rule(strings.Contains(shown, want), "lacks "+want))
			}
			if err != nil {
				t.Errorf("%s, message %d: %v", address, i, err)
			}
		}
	}
}

func TestOtherWebhooksKeepTheFields(t *testing.T) {
	m := compose(outage(30, "x"), &state{}, time.Now())
	for address, count := range map[string]int{
		"https://discord.com.example.org/api/webhooks/1/x": 8, "https://notdiscord.com/x": 8, "https://hooks.slack.com/triggers/x": 8,
		"https://example.logic.azure.com/workflows/1": 10,
	} {
		var got message
		var fields object
		body := posted(t, address, m).body
		err := errors.Join(json.Unmarshal(body, &got), json.Unmarshal(body, &fields))
		if err != nil || len(fields) != count || len(got.Problems) != 30 || got.Text != "```\n"+m.Text+"```" {
			t.Errorf("%s: %v, %s", address, err, body)
		}
	}
}
