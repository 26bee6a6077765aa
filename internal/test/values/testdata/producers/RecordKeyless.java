import io.debezium.embedded.Connect;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.ChangeEventFormat;
import java.io.PrintStream;
import java.io.StringReader;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.zip.GZIPOutputStream;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.source.SourceRecord;
import org.postgresql.PGConnection;

/**
 * Records the events of a table without a primary key. A line has either the connector's run ID, a tab and an event, or
 * "=", the name of a step, a tab and the database's counts after that step. The connector is stopped without having
 * stored the offsets of its last events, as if it had been killed, so it repeats them.
 *
 * Arguments: the output file, and the URL of an empty database.
 */
public class RecordKeyless {
    static final BlockingQueue<SourceRecord> events = new LinkedBlockingQueue<>();
    static final JsonConverter json = new JsonConverter();
    static volatile int toAcknowledge; // how many more events get their offsets stored
    static URI database;
    static Connection db;
    static PrintStream out;
    static Path offsets;
    static DebeziumEngine<?> engine;
    static Thread thread;
    static int marks;

    public static void main(String[] args) {
        try (var file = new PrintStream(new GZIPOutputStream(Files.newOutputStream(Path.of(args[0]))), false, StandardCharsets.UTF_8)) {
            out = file;
            database = URI.create(args[1]);
            db = connect();
            offsets = Files.createTempFile("offsets", "");
            json.configure(Map.of("schemas.enable", false), false);
            record();
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    static void record() throws Exception {
        sql("CREATE TABLE tags (post int, tag text); ALTER TABLE tags REPLICA IDENTITY FULL");
        sql("CREATE TABLE marks (n int PRIMARY KEY); CREATE TABLE signals (id text PRIMARY KEY, type text, data text)");
        sql("INSERT INTO tags VALUES (1, 'a'), (1, 'a'), (2, 'b'), (3, NULL), (3, NULL)");
        startWithSnapshot();
        step("snapshot");
        copy("a", "c", "a", "c", "c");
        step("copy");
        sql("UPDATE tags SET tag = 'd' WHERE tag = 'c'; DELETE FROM tags WHERE ctid = (SELECT min(ctid) FROM tags WHERE tag IS NULL)");
        step("changes");
        sql("INSERT INTO tags VALUES (1, 'e'); TRUNCATE tags; INSERT INTO tags VALUES (1, 'a'), (1, 'a'), (1, 'e')");
        step("truncate");

        toAcknowledge = 0;
        try (var other = connect()) {
            other.createStatement().execute("BEGIN; INSERT INTO tags VALUES (1, 'f')");
            sql("INSERT INTO tags VALUES (1, 'f')");
            other.createStatement().execute("COMMIT");
        }
        sql("DELETE FROM tags WHERE ctid = (SELECT min(ctid) FROM tags WHERE tag = 'a')");
        copy("g", "h", "g");
        restart();
        step("replay");

        toAcknowledge = 0;
        sql("DELETE FROM tags WHERE ctid = (SELECT min(ctid) FROM tags WHERE tag = 'g')");
        restart();
        step("replay of a delete");

        toAcknowledge = 2;
        copy("i", "j", "k", "l");
        restart();
        step("replay within a copy");

        stop();
        sql("DELETE FROM tags WHERE tag IN ('e', 'f'); INSERT INTO tags VALUES (1, 'a'), (1, 'm')");
        startWithSnapshot();
        sql("INSERT INTO tags VALUES (1, 'm')");
        step("new snapshot");

        sql("INSERT INTO signals VALUES ('1', 'execute-snapshot', '{\"data-collections\": [\"public.tags\"], \"type\": \"blocking\"}')");
        await(RecordKeyless::endsSnapshot);
        sql("INSERT INTO tags VALUES (1, 'n')");
        step("blocking snapshot");

        sql("INSERT INTO signals VALUES ('2', 'execute-snapshot', '{\"data-collections\": [\"public.tags\"], \"surrogate-key\": \"post\"}')");
        await(e -> "incremental".equals(snapshotOf(e)));
        step("incremental snapshot");
        stop();
    }

    static Connection connect() throws Exception {
        String[] user = database.getUserInfo().split(":");
        String url = "jdbc:postgresql://" + database.getHost() + ":" + database.getPort() + database.getPath();
        return DriverManager.getConnection(url, user[0], user[1]);
    }

    static void sql(String statements) throws Exception {
        db.createStatement().execute(statements);
    }

    static void copy(String... tags) throws Exception {
        var rows = new StringReader("1\t" + String.join("\n1\t", tags) + "\n");
        db.unwrap(PGConnection.class).getCopyAPI().copyIn("COPY tags FROM STDIN", rows);
    }

    static String snapshotOf(SourceRecord e) {
        return ((Struct) e.value()).getStruct("source").getString("snapshot");
    }

    static boolean endsSnapshot(SourceRecord e) {
        return e.topic().endsWith(".tags") && String.valueOf(snapshotOf(e)).startsWith("last");
    }

    /** Writes the table's events, up to one that meets the condition. */
    static void await(Predicate<SourceRecord> condition) throws Exception {
        while (true) {
            SourceRecord e = events.poll(1, TimeUnit.MINUTES);
            if (e == null) {
                throw new IllegalStateException("the connector sends no more events");
            }
            if (e.topic().endsWith(".tags")) {
                var run = e.headers().lastWithName("__debezium.context.runId");
                byte[] event = json.fromConnectData(e.topic(), e.valueSchema(), e.value());
                out.print(run.value() + "\t" + new String(event, StandardCharsets.UTF_8) + "\n");
            }
            if (condition.test(e)) {
                return;
            }
        }
    }

    static void catchUp() throws Exception {
        sql("INSERT INTO marks VALUES (" + ++marks + ")");
        await(e -> e.topic().endsWith(".marks") && ((Struct) e.key()).getInt32("n") == marks);
    }

    static void step(String name) throws Exception {
        catchUp();
        var counts = db.createStatement().executeQuery("SELECT string_agg(tag || ':' || n, ' ' ORDER BY tag) "
            + "FROM (SELECT coalesce(tag, 'null') AS tag, count(*) AS n FROM tags GROUP BY 1) t");
        counts.next();
        out.print("=" + name + "\t" + counts.getString(1) + "\n");
    }

    static void restart() throws Exception {
        catchUp();
        stop();
        start();
    }

    static void stop() throws Exception {
        engine.close();
        thread.join();
    }

    static void startWithSnapshot() throws Exception {
        sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database()");
        Files.delete(offsets);
        start();
        await(RecordKeyless::endsSnapshot);
    }

    static void start() {
        String[] user = database.getUserInfo().split(":");
        var p = new Properties();
        p.put("name", "keyless");
        p.put("connector.class", "io.debezium.connector.postgresql.PostgresConnector");
        p.put("offset.storage.file.filename", offsets.toString());
        p.put("offset.flush.interval.ms", "0");
        p.put("plugin.name", "pgoutput");
        p.put("slot.name", "keyless");
        p.put("topic.prefix", "db");
        p.put("skipped.operations", "none");
        p.put("tombstones.on.delete", "false");
        p.put("poll.interval.ms", "20");
        p.put("signal.data.collection", "public.signals");
        p.put("database.hostname", database.getHost());
        p.put("database.port", String.valueOf(database.getPort()));
        p.put("database.user", user[0]);
        p.put("database.password", user[1]);
        p.put("database.dbname", database.getPath().substring(1));
        toAcknowledge = Integer.MAX_VALUE;
        engine = DebeziumEngine.create(ChangeEventFormat.of(Connect.class))
            .using(p)
            .notifying((batch, committer) -> {
                for (var event : batch) {
                    if (toAcknowledge-- > 0) {
                        committer.markProcessed(event);
                    }
                }
                committer.markBatchFinished();
                batch.forEach(event -> events.add(event.record()));
            })
            .build();
        thread = new Thread(engine);
        thread.start();
    }
}
