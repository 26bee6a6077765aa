package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/tridentd/tridentd/engine"
)

// Verdict is the risk service's answer for an account. Another request may get a different one.
type Verdict struct {
	Approved  bool   `json:"approved"`
	Reference string `json:"reference"` // identifies the decision in the service's records
}

// RiskService is the URL of a service that answers GET ?account=a&account=b with a JSON object of verdicts.
type RiskService string

// Ask sends one request. The engine repeats it after a transient error, and stops the run after any other.
func (s RiskService) Ask(ctx context.Context, accounts []string) (map[string]Verdict, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, string(s), nil)
	if err != nil {
		return nil, err
	}
	if request.URL.Scheme != "http" && request.URL.Scheme != "https" { // no retry would help
		return nil, errors.New("the URL of the risk service must begin with http:// or https://")
	}
	query := request.URL.Query()
	query["account"] = accounts
	request.URL.RawQuery = query.Encode()
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, engine.Transient(err)
	}
	defer response.Body.Close()
	if code := response.StatusCode; code != http.StatusOK {
		err := fmt.Errorf("the risk service answers %s", response.Status)
		if code == http.StatusTooManyRequests || code >= http.StatusInternalServerError {
			return nil, engine.Transient(err)
		}
		return nil, err // an expired token must not decline payments
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, engine.Transient(err)
	}
	var verdicts map[string]Verdict
	err = json.Unmarshal(body, &verdicts)
	return verdicts, err
}

// demoRisk lets the example run without a server. Its references are random, so no two answers are equal.
func demoRisk(_ context.Context, accounts []string) (map[string]Verdict, error) {
	verdicts := map[string]Verdict{}
	for _, account := range accounts {
		verdicts[account] = Verdict{Approved: account != "mallory", Reference: rand.Text()[:8]}
	}
	return verdicts, nil
}
