import io.apicurio.registry.utils.converter.avro.AvroData;
import io.debezium.embedded.Connect;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.ChangeEventFormat;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.DriverManager;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.zip.GZIPOutputStream;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.source.SourceRecord;

/**
 * Runs two connectors: "default" has Debezium's default settings, and "strings" sends decimals and intervals as text.
 * After their snapshots, it runs some statements. It then writes CONNECTOR-FORMAT.gz for each converter, with one event
 * in each line. A line of Avro has the schema, a tab, and the event in base64.
 *
 * Arguments: the output directory, the database's URL, the statements, and the number of events that they cause.
 */
public class RecordEvents {
    record Connector(String name, BlockingQueue<SourceRecord> queue, List<SourceRecord> events) {
        SourceRecord next() throws InterruptedException {
            SourceRecord event = queue.poll(5, TimeUnit.MINUTES);
            if (event == null) {
                throw new IllegalStateException(name + " has sent only " + events.size() + " events");
            }
            events.add(event);
            return event;
        }
    }

    public static void main(String[] args) {
        try {
            record(Path.of(args[0]), URI.create(args[1]), args[2], Integer.parseInt(args[3]));
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0); // the connectors' threads are still running
    }

    static void record(Path dir, URI database, String statements, int changes) throws Exception {
        var connectors = List.of(
            start("default", database, Map.of()),
            start("strings", database, Map.of(
                "decimal.handling.mode", "string", "interval.handling.mode", "string", "hstore.handling.mode", "map")));
        for (var c : connectors) {
            while (!"last".equals(((Struct) c.next().value()).getStruct("source").getString("snapshot"))) {
                // The snapshot continues.
            }
        }
        String[] user = database.getUserInfo().split(":");
        String url = "jdbc:postgresql://" + database.getHost() + ":" + database.getPort() + database.getPath();
        try (var connection = DriverManager.getConnection(url, user[0], user[1])) {
            connection.createStatement().execute(statements);
        }
        for (var c : connectors) {
            for (int i = 0; i < changes; i++) {
                c.next();
            }
            write(dir, c, "schemas", e -> json(e, true));
            write(dir, c, "plain", e -> json(e, false));
            write(dir, c, "avro", RecordEvents::avro);
        }
    }

    static Connector start(String name, URI database, Map<String, String> settings) {
        String[] user = database.getUserInfo().split(":");
        var p = new Properties();
        p.putAll(settings);
        p.put("name", name);
        p.put("connector.class", "io.debezium.connector.postgresql.PostgresConnector");
        p.put("offset.storage", "org.apache.kafka.connect.storage.MemoryOffsetBackingStore");
        p.put("plugin.name", "pgoutput");
        p.put("slot.name", "slot_" + name);
        p.put("publication.name", "publication_" + name);
        p.put("topic.prefix", "db_" + name);
        p.put("database.hostname", database.getHost());
        p.put("database.port", String.valueOf(database.getPort()));
        p.put("database.user", user[0]);
        p.put("database.password", user[1]);
        p.put("database.dbname", database.getPath().substring(1));
        var c = new Connector(name, new LinkedBlockingQueue<>(), new ArrayList<>());
        var engine = DebeziumEngine.create(ChangeEventFormat.of(Connect.class))
            .using(p)
            .using((success, message, error) -> {
                System.err.println(name + " has stopped: " + message);
                System.exit(1);
            })
            .notifying(event -> c.queue.add(event.record()))
            .build();
        new Thread(engine).start();
        return c;
    }

    interface Format {
        String line(SourceRecord event) throws Exception;
    }

    static void write(Path dir, Connector c, String name, Format format) throws Exception {
        var file = Files.newOutputStream(dir.resolve(c.name + "-" + name + ".gz"));
        try (var out = new PrintStream(new GZIPOutputStream(file), false, StandardCharsets.UTF_8)) {
            for (var event : c.events) {
                out.print(format.line(event) + "\n");
            }
        }
    }

    static String json(SourceRecord event, boolean schemas) {
        var converter = new JsonConverter();
        converter.configure(Map.of("schemas.enable", schemas), false);
        return new String(converter.fromConnectData(event.topic(), event.valueSchema(), event.value()), StandardCharsets.UTF_8);
    }

    /** Does what Apicurio's AvroConverter does, but without a registry. */
    static String avro(SourceRecord event) throws Exception {
        var data = new AvroData(16);
        var schema = data.fromConnectSchema(event.valueSchema());
        var bytes = new ByteArrayOutputStream();
        var encoder = EncoderFactory.get().directBinaryEncoder(bytes, null);
        new GenericDatumWriter<Object>(schema).write(data.fromConnectData(event.valueSchema(), event.value()), encoder);
        return schema + "\t" + Base64.getEncoder().encodeToString(bytes.toByteArray());
    }
}
