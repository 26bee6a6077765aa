//go:build record

package compat

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/8657f48b/programs/service"
)

func TestRecordDeployment(t *testing.T) {
	t.Setenv("TRIDENTD_RECORD_DEPLOYED", "1")
	file := filepath.Join(t.TempDir(), deployedFile)
	enginetest.Deployable(t, releases[len(releases)-1].pipelines(kafka.New("127.0.0.1:1"))["payments"], file)
	record(t, deployedFile, readFile(t, file))
}

// answerWith sets what the service answers from now on.
func (r *recorder) answerWith(text string) { writeFile(r.t, r.path(service.AnswerFile), []byte(text)) }

// deadlines leaves timers in event time in each layout, a due and a future timer in batch time, recorded answers, a
// trimmed history and rows that wait for it. Resuming cancels some of the stored timers and fires others.
func (r *recorder) deadlines() {
	const (
		scans    = "in/scans.jsonl"
		rules    = "in/rules.jsonl"
		requests = "in/requests.jsonl"
	)
	scan := func(in input, parcel, minute, alarms int) {
		in.add(scans, `{"parcel":%d,"depot":"d%d","alarms":%d,"at":%q}`, parcel, parcel%2, alarms, atMinute(minute))
	}
	tariffs := func(in input, from, to int) {
		for minute := from; minute <= to; minute += 10 {
			in.add(rules, `{"depot":"d%d","fee":%d,"at":%q}`, minute/10%2, minute, atMinute(minute))
		}
	}
	early, stored, more := input{}, input{}, input{}
	tariffs(early, 0, 300)
	scan(early, 0, 290, 100)
	early.add(requests, `{"user":"unknown"}`)
	for parcel := 1; parcel < 1000; parcel++ { // some shards get enough keys for a run
		scan(stored, parcel, 295+parcel/50, 1)
		if parcel%7 == 0 {
			scan(more, parcel, 315, 0)
		}
	}
	scan(more, 1000, 335, 1)
	tariffs(more, 310, 340)
	more.add(requests, `{"user":"bob"}`)

	r.Program = "service"
	r.Pipeline = "deadlines"
	r.answerWith("stored")
	for _, file := range []string{rules, scans, requests} {
		r.grow(file, early[file])
		r.resumeWith(file, string(more[file]))
	}
	r.Rounds = [][]string{slices.Concat(r.Rounds...)} // no record is late, whichever file is read first
	r.do(runLine)
	r.do("savepoint create PIPELINE --name early")
	r.grow(scans, stored[scans])
	r.do(runLine)
	r.grow(requests, []byte(`{"user":"ann","urgent":true}`+"\n"))
	r.do(runLine)
	due := time.Now().Add(service.ReminderDelay)
	r.exportSavepoint()
	r.answerWith("resumed")
	r.allChange = true

	if ann := r.read("state reminders")[0]; string(ann["fired"]) != "0" {
		r.t.Fatalf("the urgent reminder has fired before the store was complete: %s", ann)
	}
	r.require("a page", "parcels", ".timers", isPage)
	r.require("an index", "parcels", ".timers", isIndexRow)
	r.require("a row", "reminders", ".timers", anyRow)
	r.require("a row", "priced", "", anyRow)
	time.Sleep(time.Until(due))
}

// branches leaves a committed and a half delivered batch, in each of which withdrawals have overtaken the deposits that
// cover them. The further input takes one branch, so its order is the same in every release.
func (r *recorder) branches() {
	const movements = "in/movements.jsonl"
	covered := func(id int, accounts ...string) []byte {
		in := input{}
		for i, account := range accounts {
			in.add(movements, `{"id":%d,"account":%q,"cents":100}`, id+2*i, account)
			in.add(movements, `{"id":%d,"account":%q,"cents":-60}`, id+2*i+1, account)
		}
		return in[movements]
	}
	r.Program = "service"
	r.Pipeline = "branches"
	r.answerWith("stored")
	r.execSQLite("CREATE TABLE bookings (id INTEGER NOT NULL PRIMARY KEY, status TEXT, reference TEXT)")
	r.grow(movements, covered(10, "a", "b"))
	r.do(runLine)
	if withdrawal := r.read("sqlite bookings")[1]; string(withdrawal["status"]) != `"declined"` {
		r.t.Fatalf("the withdrawal has not overtaken its deposit: %s", withdrawal)
	}

	r.resumeWith(movements, `{"id":30,"account":"b","cents":5}`+"\n")
	r.answerWith("recorded")
	r.leaveHalfDelivered(movements, covered(20, "a", "c", "d", "unknown"), "bookings")
	r.answerWith("resumed")
}
