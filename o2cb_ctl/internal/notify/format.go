// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"bytes"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"unicode/utf16"
)

// Chat services accept different JSON at their webhooks, and texts of different lengths. This file recognizes the
// service by the URL, and builds the body of the request.

// format is the kind of JSON that a webhook accepts.
type format int

const (
	allFields format = iota // also for Mattermost, which runs on any host and ignores unknown fields
	slack
	discord
	discordAsSlack
	googleChat
	teamsConnector
	teamsWorkflow
)

// The limits of the text, in UTF-16 code units. One of these takes up to three bytes.
const (
	mattermostLimit = 16383
	slackLimit      = 4000 // Slack splits a longer text, which breaks the block of code
	discordLimit    = 2000
	googleChatLimit = 4000 // a request may have 32,000 bytes
	teamsLimit      = 3000 // the text fits twice into teamsBytes

	teamsBytes = 28000
)

// formatOf returns the format for a webhook's URL. It returns allFields for an unknown service.
func formatOf(to *url.URL) format {
	host := "." + strings.TrimSuffix(strings.ToLower(to.Hostname()), ".")
	in := func(domains ...string) bool {
		return slices.ContainsFunc(domains, func(domain string) bool { return strings.HasSuffix(host, "."+domain) })
	}
	switch {
	// Only an incoming webhook of Slack gets its format. A workflow of Slack has another path, and can read any
	// field.
	case in("hooks.slack.com", "hooks.slack-gov.com") && strings.HasPrefix(to.Path, "/services/"):
		return slack
	case in("discord.com", "discordapp.com"):
		if strings.HasSuffix(strings.TrimSuffix(to.Path, "/"), "/slack") {
			return discordAsSlack
		}
		return discord
	case in("chat.googleapis.com"):
		return googleChat
	case in("webhook.office.com", "outlook.office.com"):
		return teamsConnector
	case in("api.powerplatform.com", "logic.azure.com", "logic.azure.us"):
		return teamsWorkflow
	}
	return allFields
}

type object = map[string]any

// body returns the JSON of a message. The text may quote the output of a service, so anything in it that would
// mention (notify) users of the chat is escaped or disabled.
func (f format) body(m message) []byte {
	switch f {
	case slack:
		return encode(object{"text": codeBlock(m.Text, slackLimit, "&", "&amp;", "<", "&lt;", ">", "&gt;")})
	case discord:
		return encode(object{
			"content":          codeBlock(m.Text, discordLimit),
			"allowed_mentions": object{"parse": []string{}},
		})
	case discordAsSlack:
		return encode(object{"text": codeBlock(m.Text, discordLimit, "<!",
			"< !", "<@", "< @", "@everyone", "@ everyone", "@here", "@ here")})
	case googleChat:
		return encode(object{"text": codeBlock(m.Text, googleChatLimit, "<users/", "< users/")})
	case teamsConnector:
		return encode(newCard(m.Text))
	case teamsWorkflow:
		return workflowBody(m)
	}
	m.Text = codeBlock(m.Text, mattermostLimit, "<", "&lt;") // servers that imitate Slack read <!channel> even in code
	return encode(m)
}

func encode(value any) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // an escape takes six bytes
	_ = encoder.Encode(value)    // it has only plain types
	return bytes.TrimSpace(text.Bytes())
}

// card is a message of Teams with one Adaptive Card.
type card struct {
	Type        string   `json:"type"`
	Attachments []object `json:"attachments"`
}

func newCard(text string) card {
	headline, rest, _ := strings.Cut(shorten(text, teamsLimit), "\n")
	blocks := []object{{"type": "TextBlock", "text": headline, "weight": "bolder", "wrap": true}}
	spacing := "default"
	for line := range strings.SplitSeq(rest, "\n") {
		if line == "" {
			spacing = "default"
			continue
		}
		// A TextBlock would read the * and _ of a command as Markdown.
		blocks = append(blocks, object{
			"type":    "RichTextBlock",
			"spacing": spacing,
			"inlines": []object{{"type": "TextRun", "text": line}},
		})
		spacing = "none"
	}
	content := object{
		"$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
		"type":    "AdaptiveCard",
		"version": "1.2",
		"body":    blocks,
	}
	return card{"message", []object{{"contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": nil, "content": content}}}
}

// workflowBody has the card for the flows that Teams offers, and the usual fields for a flow that a user has written.
// The URL does not tell them apart.
func workflowBody(m message) []byte {
	both := struct {
		card
		message
	}{newCard(m.Text), m}
	both.Text = codeBlock(m.Text, teamsLimit, "<", "&lt;")
	// Halve the lists until the request fits.
	for len(encode(both)) > teamsBytes && len(both.Events)+len(both.Problems) > 0 {
		both.Events = both.Events[:len(both.Events)/2]
		both.Problems = both.Problems[:len(both.Problems)/2]
	}
	return encode(both)
}

// codeBlock returns the text as a block of code, in which chat servers keep the layout. escapes are pairs of old and new strings.
func codeBlock(text string, limit int, escapes ...string) string {
	const start, end = "```\n", "```"
	text = strings.NewReplacer(append(escapes, end, "'''")...).Replace(text)
	return start + shorten(text, limit-len(start+end)) + end
}

// shorten cuts the ends off the longest paragraphs until the text fits. That keeps the headline, the first events, the
// worst problems and the sender.
func shorten(text string, limit int) string {
	const cutNote = "\n  ... (shortened)"
	paragraphs := strings.Split(text, "\n\n")
	for textLength(text) > limit {
		longest := slices.MaxFunc(paragraphs, func(a, b string) int { return textLength(a) - textLength(b) })
		kept := strings.TrimSuffix(longest, cutNote)
		if strings.Count(kept, "\n") > 1 {
			kept, _, _ = strings.CutLast(kept, "\n") // whole lines, because half a command could do harm
		} else {
			runes := []rune(kept)
			kept = string(runes[:len(runes)/2])
		}
		paragraphs[slices.Index(paragraphs, longest)] = kept + cutNote
		text = strings.Join(paragraphs, "\n\n")
	}
	return text
}

// textLength returns the length of a text in UTF-16 code units.
func textLength(text string) (units int) {
	for _, r := range text {
		units += utf16.RuneLen(r)
	}
	return units
}
