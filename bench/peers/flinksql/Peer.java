import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.runtime.util.EnvironmentInformation;
import org.apache.flink.table.api.TableDescriptor;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.functions.FunctionContext;
import org.apache.flink.table.functions.ScalarFunction;

/**
 * Runs queries in Flink SQL, one after another in this JVM. Each line of standard input is a {@link Job} in
 * JSON. The answer is the line "DONE" once the results are committed, or "DONE" and the reason for a failure.
 */
public class Peer {
  /**
   * A query, which writes files to work/results. It reads Nexmark's topics, prefix + table, to their present end, or what
   * its own statements declare. The statements and the settings are optional. Without a query, the last
   * statement is an INSERT.
   */
  public record Job(String sql, String brokers, String prefix, String side, String work, boolean updating,
      List<String> statements, Map<String, String> settings) {}

  static final Map<String, String> TABLES = Map.of(
      "persons", "id BIGINT, name STRING, email STRING, card STRING, city STRING, state STRING, "
          + "ts TIMESTAMP_LTZ(3), extra STRING",
      "auctions", "id BIGINT, item STRING, description STRING, initial BIGINT, reserve BIGINT, ts TIMESTAMP_LTZ(3), "
          + "expires TIMESTAMP_LTZ(3), seller BIGINT, category BIGINT, extra STRING",
      "bids", "auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING, "
          + "ts TIMESTAMP_LTZ(3), extra STRING");

  /** Looks a key up in the side input. Flink has no lookup source for files, and a join would store every bid. */
  public static class SideValue extends ScalarFunction {
    private final String file;
    private transient Map<Long, String> values;

    public SideValue(String file) {
      this.file = file;
    }

    @Override
    public void open(FunctionContext context) throws IOException {
      values = readSide(file, JsonNode::asLong);
    }

    public String eval(Long key) {
      return values.get(key);
    }
  }

  /** The same for a side input whose keys are text. */
  public static class SideText extends ScalarFunction {
    private final String file;
    private transient Map<String, String> values;

    public SideText(String file) {
      this.file = file;
    }

    @Override
    public void open(FunctionContext context) throws IOException {
      values = readSide(file, JsonNode::asText);
    }

    public String eval(String key) {
      return values.get(key);
    }
  }

  static <K> Map<K, String> readSide(String file, Function<JsonNode, K> key) throws IOException {
    Map<K, String> values = new HashMap<>();
    ObjectMapper json = new ObjectMapper();
    for (String line : Files.readAllLines(Path.of(file))) {
      JsonNode row = json.readTree(line);
      values.put(key.apply(row.get("key")), row.get("value").asText());
    }
    return values;
  }

  static Configuration settings(Path work) throws IOException {
    Configuration c = new Configuration();
    c.setString("parallelism.default", "2");
    c.setString("restart-strategy.type", "none");
    c.setString("rest.bind-address", "127.0.0.1");
    c.setString("jobmanager.bind-host", "127.0.0.1");
    c.setString("taskmanager.bind-host", "127.0.0.1");
    c.setString("io.tmp.dirs", Files.createDirectories(work.resolve("tmp")).toString());
    c.setString("table.local-time-zone", "UTC");

    c.setString("execution.checkpointing.mode", "EXACTLY_ONCE");
    c.setString("execution.checkpointing.interval", "10 s");
    c.setString("execution.checkpointing.incremental", "true");
    c.setString("execution.checkpointing.dir", work.resolve("checkpoints").toUri().toString());
    c.setString("state.backend.type", "rocksdb");
    c.setString("state.backend.rocksdb.use-bloom-filter", "true");
    c.setString("taskmanager.memory.managed.size", "2g");

    c.setString("pipeline.object-reuse", "true");
    c.setString("table.exec.mini-batch.enabled", "true");
    c.setString("table.exec.mini-batch.allow-latency", "5 s");
    c.setString("table.exec.mini-batch.size", "50000");
    c.setString("table.optimizer.agg-phase-strategy", "TWO_PHASE");
    c.setString("table.optimizer.distinct-agg.split.enabled", System.getenv().getOrDefault("DISTINCT_SPLIT", "false"));
    return c;
  }

  static boolean mentions(String sql, String word) {
    return Pattern.compile("\\b" + word + "\\b").matcher(sql).find();
  }

  /** Declares a table with only the columns that the query mentions, so that the JSON parser skips the others. */
  static String declare(String table, Job job) {
    List<String> columns = new ArrayList<>();
    for (String column : TABLES.get(table).split(", ")) {
      String[] nameAndType = column.split(" ");
      if (mentions(job.sql, nameAndType[0])) {
        columns.add("`" + nameAndType[0] + "` " + nameAndType[1]);
      }
    }
    if (mentions(job.sql, "DESCRIPTOR")) {
      columns.add("WATERMARK FOR ts AS ts - INTERVAL '4' SECOND");
    }
    return """
        CREATE TABLE %s (%s) WITH (
          'connector' = 'kafka', 'properties.bootstrap.servers' = '%s', 'topic' = '%s',
          'properties.isolation.level' = 'read_committed', 'properties.max.poll.records' = '5000',
          'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset',
          'format' = 'json', 'json.timestamp-format.standard' = 'ISO-8601')
        """.formatted(table, String.join(", ", columns), job.brokers, job.prefix + table);
  }

  static void run(Job job) throws Exception {
    Path work = Path.of(job.work);
    Configuration settings = settings(work);
    if (job.settings != null) {
      job.settings.forEach(settings::setString);
    }
    TableEnvironment env = TableEnvironment.create(settings);
    env.createTemporarySystemFunction("side_value", new SideValue(job.side));
    env.createTemporarySystemFunction("side_text", new SideText(job.side));
    if (job.statements != null) {
      for (String statement : job.statements) {
        env.executeSql(statement).await();
      }
    }
    if (job.sql == null) {
      return;
    }
    for (String table : TABLES.keySet()) {
      if (Pattern.compile("(FROM|JOIN|TABLE) " + table).matcher(job.sql).find()) {
        env.executeSql(declare(table, job));
      }
    }
    String format = job.updating ? "maxwell-json" : "json"; // Maxwell's is the shortest format that has deletes
    TableDescriptor sink = TableDescriptor.forConnector("filesystem")
        .option("path", work.resolve("results").toUri().toString())
        .option("format", format)
        .option(format + ".timestamp-format.standard", "ISO-8601")
        .build();
    env.sqlQuery(job.sql).executeInsert(sink).await();
  }

  public static void main(String[] args) throws IOException {
    System.out.println("VERSION " + EnvironmentInformation.getVersion());
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = in.readLine()) != null; ) {
      try {
        run(new ObjectMapper().readValue(line, Job.class));
        System.out.println("DONE");
      } catch (Exception e) {
        e.printStackTrace();
        Throwable cause = e;
        while (cause.getCause() != null) {
          cause = cause.getCause();
        }
        System.out.println("DONE " + cause.toString().replace('\n', ' '));
      }
    }
    System.exit(0);
  }
}
