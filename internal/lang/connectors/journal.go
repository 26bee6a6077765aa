package connectors

import (
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
	"github.com/tridentd/tridentd/txstate/pgjournal"
)

// NewKafkaJournal constructs the journal that the setting ledger.kafka describes.
func NewKafkaJournal(c connector.Config) (plan.JournalService, error) {
	cluster, _, err := kafkaCluster(c)
	place := kafkajournal.New(cluster)
	if lease := c.Get("lease"); lease.Set {
		place = place.Lease(lease.Duration)
	}
	return place, err
}

// NewPostgresJournal constructs the journal that the setting ledger.postgres describes.
func NewPostgresJournal(c connector.Config) (plan.JournalService, error) {
	url, passwordFile, err := databaseURL(c)
	place := pgjournal.New(url).PasswordFile(passwordFile)
	if lease := c.Get("lease"); lease.Set {
		place = place.Lease(lease.Duration)
	}
	return place, err
}
