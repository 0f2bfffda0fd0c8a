// gocql with its default settings, against the server that run.mjs starts.
package conformance

import (
	"context"
	"encoding/json"
	"errors"
	"math/big"
	"net"
	"net/http"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/gocql/gocql"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal(t *testing.T, got, want interface{}) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

// clusterOf configures the driver for the server whose settings are in that environment variable.
func clusterOf(t *testing.T, variable, userSuffix string) *gocql.ClusterConfig {
	var settings struct{ ContactPoint, Username, Password string }
	check(t, json.Unmarshal([]byte(os.Getenv(variable)), &settings))
	cluster := gocql.NewCluster(settings.ContactPoint)
	cluster.Authenticator = gocql.PasswordAuthenticator{Username: settings.Username + userSuffix, Password: settings.Password}
	// The defaults of 600 ms would make the tests depend on the machine's load.
	cluster.Timeout, cluster.ConnectTimeout = 30*time.Second, 30*time.Second
	return cluster
}

// connect opens a session and runs the statements in it.
func connect(t *testing.T, statements ...string) *gocql.Session {
	session, err := clusterOf(t, "CASSANDRA_SETTINGS", "").CreateSession()
	check(t, err)
	t.Cleanup(session.Close)
	keyspace := "CREATE KEYSPACE IF NOT EXISTS ks WITH replication = {'class': 'SimpleStrategy'}"
	for _, statement := range append([]string{keyspace}, statements...) {
		check(t, session.Query(statement).Exec())
	}
	return session
}

// manage asks the server with two regions for a fault of North Europe.
func manage(t *testing.T, route string) {
	body := strings.NewReader(`{"region": "North Europe"}`)
	response, err := http.Post(os.Getenv("MANAGEMENT")+route, "application/json", body)
	check(t, err)
	check(t, response.Body.Close())
	equal(t, response.StatusCode/100, 2)
}

// awaitRegion waits until that region serves six requests in a row. While a node changes, requests may fail.
func awaitRegion(t *testing.T, session *gocql.Session, wanted string) {
	t.Helper()
	for inRow, deadline := 0, time.Now().Add(time.Minute); inRow < 6; inRow++ {
		var region string
		if err := session.Query("SELECT data_center FROM system.local").Scan(&region); region != wanted {
			if time.Now().After(deadline) {
				t.Fatalf("%s never served: %q, %v", wanted, region, err)
			}
			inRow = -1
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func TestLocalDataCenterAndFailover(t *testing.T) {
	cluster := clusterOf(t, "CASSANDRA_SETTINGS_WITH_REGIONS", "+regions")
	cluster.PoolConfig.HostSelectionPolicy = gocql.DCAwareRoundRobinPolicy("North Europe")
	cluster.ReconnectInterval = time.Second
	session, err := cluster.CreateSession()
	check(t, err)
	defer session.Close()
	awaitRegion(t, session, "North Europe")
	manage(t, "/faults/kill")
	awaitRegion(t, session, "West US")
	manage(t, "/faults/start")
	awaitRegion(t, session, "North Europe")
}

func TestPlainUserNameFindsOneNode(t *testing.T) {
	session, err := clusterOf(t, "CASSANDRA_SETTINGS_WITH_REGIONS", "").CreateSession()
	check(t, err)
	defer session.Close()
	equal(t, session.Query("SELECT peer FROM system.peers_v2").Iter().NumRows(), 0)
	awaitRegion(t, session, "West US")
}

// Dials the port on 127.0.0.1, whatever the address.
type localDialer struct{ dialer net.Dialer }

func (local localDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	return local.dialer.DialContext(ctx, network, net.JoinHostPort("127.0.0.1", port))
}

// Without a host policy gocql uses every listed node, so the server lists the regions only on request.
func TestDefaultPolicyUsesEveryListedRegion(t *testing.T) {
	cluster := clusterOf(t, "CASSANDRA_SETTINGS_WITH_REGIONS", "+regions")
	// The policy tells nodes apart by their addresses, so each region gets its own, as in a cluster.
	cluster.AddressTranslator = gocql.AddressTranslatorFunc(func(_ net.IP, port int) (net.IP, int) {
		return net.IPv4(127, 1, byte(port>>8), byte(port)), port
	})
	cluster.Dialer = localDialer{}
	session, err := cluster.CreateSession()
	check(t, err)
	defer session.Close()
	regions := map[string]bool{}
	// The driver connects to the second region in the background.
	for deadline := time.Now().Add(30 * time.Second); len(regions) < 2 && time.Now().Before(deadline); {
		var region string
		check(t, session.Query("SELECT data_center FROM system.local").Scan(&region))
		regions[region] = true
	}
	equal(t, regions, map[string]bool{"West US": true, "North Europe": true})
}

func TestTypes(t *testing.T) {
	type point struct {
		X int `cql:"x"`
	}
	type row struct {
		ID     gocql.UUID
		Text   string
		At     time.Time
		Huge   *big.Int
		Bytes  []byte
		Scores map[string]float64
		Points []point
	}
	session := connect(t, "CREATE TYPE ks.point (x int)", `CREATE TABLE ks.every (id timeuuid PRIMARY KEY,
		t text, at timestamp, huge varint, b blob, scores map<text, double>, points list<frozen<point>>)`)
	in := row{gocql.TimeUUID(), "ü", time.UnixMilli(1e12).UTC(), new(big.Int).Lsh(big.NewInt(-1), 100),
		[]byte{0, 255}, map[string]float64{"a": 0.5}, []point{{2}, {1}}}
	const columns = "id, t, at, huge, b, scores, points"
	check(t, session.Query("INSERT INTO ks.every ("+columns+") VALUES (?, ?, ?, ?, ?, ?, ?)",
		in.ID, in.Text, in.At, in.Huge, in.Bytes, in.Scores, in.Points).Exec())
	var out row
	check(t, session.Query("SELECT "+columns+" FROM ks.every WHERE id = ?", in.ID).
		Scan(&out.ID, &out.Text, &out.At, &out.Huge, &out.Bytes, &out.Scores, &out.Points))
	equal(t, out, in)
	equal(t, session.Query("SELECT t FROM ks.every WHERE id = now()").Scan(&out.Text), gocql.ErrNotFound)
}

func TestBatchesAndPages(t *testing.T) {
	session := connect(t, "CREATE TABLE ks.pages (k int, c int, PRIMARY KEY (k, c))")
	batch := session.NewBatch(gocql.LoggedBatch)
	var want, got []int
	for c := 0; c < 25; c++ {
		batch.Query("INSERT INTO ks.pages (k, c) VALUES (1, ?)", c)
		want = append(want, c)
	}
	check(t, session.ExecuteBatch(batch))
	rows := session.Query("SELECT c FROM ks.pages WHERE k = ?", 1).PageSize(7).Iter()
	for c := 0; rows.Scan(&c); {
		got = append(got, c)
	}
	check(t, rows.Close())
	equal(t, got, want)
}

func TestLightweightTransactions(t *testing.T) {
	session := connect(t, "CREATE TABLE ks.claims (k int PRIMARY KEY, owner text)")
	for _, owner := range []string{"first", "second"} {
		current := map[string]interface{}{}
		applied, err := session.Query("INSERT INTO ks.claims (k, owner) VALUES (1, ?) IF NOT EXISTS", owner).
			MapScanCAS(current)
		check(t, err)
		equal(t, applied, owner == "first")
		equal(t, current["owner"] == "first", !applied)
	}
}

func TestSchemaMetadata(t *testing.T) {
	const create = "CREATE TABLE ks.shaped (a int, b text, c int, PRIMARY KEY ((a, b), c)) WITH CLUSTERING ORDER BY (c DESC)"
	session := connect(t, create)
	keyspace, err := session.KeyspaceMetadata("ks")
	check(t, err)
	table := keyspace.Tables["shaped"]
	equal(t, len(table.PartitionKey), 2)
	equal(t, table.ClusteringColumns[0].ClusteringOrder, "desc")
	var exists *gocql.RequestErrAlreadyExists
	equal(t, errors.As(session.Query(create).Exec(), &exists), true)
}

func TestChangeFeed(t *testing.T) {
	session := connect(t, "CREATE TABLE ks.fed (k int PRIMARY KEY)")
	var state []byte
	for k := 0; k < 3; k++ {
		check(t, session.Query("INSERT INTO ks.fed (k) VALUES (?)", k).Exec())
		page := session.Query("SELECT k FROM ks.fed WHERE COSMOS_CHANGEFEED_START_TIME() = ?", time.UnixMilli(1)).
			PageState(state).Iter()
		state = page.PageState()
		rows, err := page.SliceMap()
		check(t, err)
		equal(t, rows, []map[string]interface{}{{"k": k}})
	}
}
