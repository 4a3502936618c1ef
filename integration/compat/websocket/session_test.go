package websocket

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	"geminga/rpc/pulsarpb"
)

const patience = 20 * time.Second

// session runs one case, and notes what it hears. In its paths, T stands for the beginning of the names of its own topics.
type session struct {
	t *testing.T
	broker
	topic string
	heard []string
}

func (s *session) note(format string, args ...any) {
	s.heard = append(s.heard, fmt.Sprintf(format, args...))
}

func (s *session) expand(path string) string {
	return strings.NewReplacer("/T/", "/"+s.topic, "T:", strings.Replace(s.topic, "/", "://", 1)).Replace(path)
}

func (s *session) request(method, path, body string) (int, []byte) {
	req, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.http+s.expand(path), strings.NewReader(body))
	check(s.t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	check(s.t, err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	check(s.t, err)
	return resp.StatusCode, answer
}

func (s *session) admin(method, path, body string) []byte {
	status, answer := s.request(method, "/admin/v2/"+path, body)
	if status >= 300 {
		s.t.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
	return answer
}

// awaitStats notes whether the stats of a topic come to match a pattern.
func (s *session) awaitStats(topic, pattern string) {
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if regexp.MustCompile(pattern).Match(s.admin("GET", "T/"+topic+"/stats", "")) {
			s.note("stats have %s", pattern)
			return
		}
	}
	s.note("stats lack %s", pattern)
}

// post asks the REST producer.
func (s *session) post(topic, body string) {
	if status, answer := s.request("POST", "/topics/T/"+topic, body); status == http.StatusOK {
		s.note("200 %s", render(answer))
	} else {
		s.note("%d", status)
	}
}

type socket struct {
	s      *session
	conn   *websocket.Conn
	frames chan []byte
	end    error // set before frames is closed
}

// open returns nil after noting a refusal.
func (s *session) open(path string) *socket {
	conn, resp, err := websocket.Dial(s.t.Context(), "ws://"+s.http+s.expand("/ws/"+path), nil)
	if err != nil && resp != nil {
		s.note("refused with %d", resp.StatusCode)
		return nil
	}
	check(s.t, err)
	k := &socket{s: s, conn: conn, frames: make(chan []byte, 100)}
	s.t.Cleanup(func() { conn.CloseNow() })
	go func() {
		defer close(k.frames)
		for {
			_, frame, err := conn.Read(context.Background())
			k.end = err
			if err != nil {
				return
			}
			k.frames <- frame
		}
	}()
	return k
}

// try notes whether a socket opens.
func (s *session) try(path string) {
	if s.open(path) != nil {
		s.note("opened")
	}
}

// fill stores messages without noting their receipts, and returns their ids.
func (s *session) fill(topic string, payloads ...string) (ids []string) {
	p := s.open("v2/producer/T/" + topic)
	for _, payload := range payloads {
		p.say(`{"payload":%q}`, base64.StdEncoding.EncodeToString([]byte(payload)))
	}
	before := len(s.heard)
	ids, s.heard = p.hear(len(payloads)), s.heard[:before]
	p.close()
	return ids
}

func (k *socket) say(format string, args ...any) {
	if k != nil {
		_ = k.conn.Write(k.s.t.Context(), websocket.MessageText, fmt.Appendf(nil, format, args...))
	}
}

func (k *socket) ack(ids ...string) {
	for _, id := range ids {
		k.say(`{"messageId":%q}`, id)
	}
}

func (k *socket) nack(id string) { k.say(`{"type":"negativeAcknowledge","messageId":%q}`, id) }

func (k *socket) close() { _ = k.conn.Close(websocket.StatusNormalClosure, "") }

// hear notes n frames, and returns the message id of each.
func (k *socket) hear(n int) []string {
	ids := make([]string, n)
	for i := range ids {
		if k != nil {
			ids[i] = k.next(patience)
		}
	}
	return ids
}

// silence notes what comes although nothing should.
func (k *socket) silence() { k.next(500 * time.Millisecond) }

func (k *socket) next(wait time.Duration) string {
	var m struct{ MessageID string }
	select {
	case frame, open := <-k.frames:
		if !open {
			k.s.note("closed with %d", websocket.CloseStatus(k.end))
		} else {
			k.s.note("%s", render(frame))
			if json.Unmarshal(frame, &m) != nil {
				k.s.t.Errorf("not an object: %s", frame)
			}
		}
	case <-time.After(wait):
		k.s.note("silence")
	}
	return m.MessageID
}

var (
	publishTime = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{0,2}[1-9])?(Z|[+-]\d\d:\d\d)$`)
	restID      = regexp.MustCompile(`^\d+:`)
	ownTopic    = regexp.MustCompile(`public/sockets-\d+/t\d+-`)
)

// render sorts the fields, and hides what differs from run to run, and the wording of errors.
func render(text []byte) string {
	var v any
	if json.Unmarshal(text, &v) != nil {
		return string(text)
	}
	hide(v)
	text, _ = json.Marshal(v)
	return ownTopic.ReplaceAllString(string(text), "")
}

func hide(v any) {
	list, _ := v.([]any)
	for _, item := range list {
		hide(item)
	}
	object, _ := v.(map[string]any)
	for key, value := range object {
		switch text, _ := value.(string); {
		case key == "errorMsg" && text != "", key == "publishTime" && publishTime.MatchString(text):
			object[key] = "*"
		case key == "messageId" && text != "", strings.HasPrefix(key, "ORIGIN_MESSAGE_ID"):
			object[key] = renderID(text)
		default:
			hide(value)
		}
	}
}

func renderID(text string) string {
	var id pulsarpb.MessageIdData
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil || proto.Unmarshal(b, &id) != nil {
		return restID.ReplaceAllString(text, "L:")
	}
	text = fmt.Sprint("entry ", int64(id.GetEntryId()))
	for i, field := range []*int32{id.Partition, id.BatchIndex, id.BatchSize} {
		if field != nil {
			text += fmt.Sprint([]string{" partition ", " index ", " of "}[i], *field)
		}
	}
	return text
}
