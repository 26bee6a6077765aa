import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.storm.shade.org.apache.zookeeper.ZooKeeper;
import org.apache.storm.task.IMetricsContext;
import org.apache.storm.trident.TridentTopology;
import org.apache.storm.trident.state.OpaqueValue;
import org.apache.storm.trident.state.State;
import org.apache.storm.trident.state.StateFactory;
import org.apache.storm.trident.state.map.IBackingMap;
import org.apache.storm.trident.state.map.OpaqueMap;

/**
 * Runs the benchmark's topology with two unconnected streams, interrupts each in the middle of a commit, and writes its znodes and
 * states to the directory OUT as test data for the import. See fixture.sh.
 */
public class Fixture {
  /** A stream, the number of records in each partition of its topic, and the transaction that never finishes its commit. */
  record Stream(String name, int[] records, long lastTxid) {
    String topic() {
      return "storm-fixture-" + name;
    }
  }

  static final List<Stream> STREAMS = List.of(new Stream("views", new int[] {60, 40, 0}, 8), new Stream("clicks", new int[] {50}, 3));
  static final Map<String, Map<String, OpaqueValue>> states = new ConcurrentSkipListMap<>();
  static final CountDownLatch interrupted = new CountDownLatch(STREAMS.size());

  /** A state in memory that hangs after it has stored the values of lastTxid. */
  record Hanging(String stream, long lastTxid) implements StateFactory, IBackingMap<OpaqueValue> {
    @Override
    public State makeState(Map<String, Object> conf, IMetricsContext metrics, int partition, int partitions) {
      states.put(stream, new ConcurrentSkipListMap<>());
      return OpaqueMap.build(this);
    }

    @Override
    public List<OpaqueValue> multiGet(List<List<Object>> keys) {
      return keys.stream().map(key -> states.get(stream).get(key.get(0))).toList();
    }

    @Override
    public void multiPut(List<List<Object>> keys, List<OpaqueValue> values) {
      for (int i = 0; i < keys.size(); i++) {
        states.get(stream).put((String) keys.get(i).get(0), values.get(i));
      }
      if (!values.isEmpty() && values.get(0).getCurrTxid() >= lastTxid) {
        interrupted.countDown();
        while (true) {
          LockSupport.park();
        }
      }
    }
  }

  static void produce(Admin admin, Map<String, Object> kafka) throws Exception {
    admin.createTopics(STREAMS.stream().map(s -> new NewTopic(s.topic(), s.records.length, (short) 1)).toList()).all().get();
    try (var producer = new KafkaProducer<>(kafka, new StringSerializer(), new StringSerializer())) {
      for (Stream s : STREAMS) {
        for (int partition = 0; partition < s.records.length; partition++) {
          for (int i = 0; i < s.records[partition]; i++) {
            producer.send(new ProducerRecord<>(s.topic(), partition, null, "{\"user\":\"u%d\",\"n\":%d}".formatted(i % 13, i))).get();
          }
        }
      }
    }
  }

  static void dumpNodes(ZooKeeper zk, String path, PrintWriter out) throws Exception {
    byte[] data = zk.getData(path, false, null);
    out.println(path + "\t" + (data == null ? "" : new String(data, StandardCharsets.UTF_8)));
    for (String child : new TreeSet<>(zk.getChildren(path, false))) {
      dumpNodes(zk, path + "/" + child, out);
    }
  }

  /** One aggregate of an opaque value, as JSONOpaqueSerializer writes it. */
  static String opaque(OpaqueValue v, int column) {
    long[] previous = (long[]) v.getPrev();
    return "[%d,%d,%s]".formatted(v.getCurrTxid(), ((long[]) v.getCurr())[column], previous == null ? "null" : previous[column]);
  }

  public static void main(String[] args) throws Exception {
    Map<String, Object> kafka = Map.of("bootstrap.servers", System.getenv("BOOTSTRAP"));
    Admin admin = Admin.create(kafka);
    produce(admin, kafka);
    TridentTopology topology = new TridentTopology();
    for (Stream s : STREAMS) {
      Peer.addStream(topology, s.name, s.topic(), new Hanging(s.name, s.lastTxid), 1);
    }
    Peer.submit(topology);
    interrupted.await();
    Thread.sleep(5000); // the spouts write their znodes concurrently with the states

    Path dir = Path.of(System.getenv("OUT"));
    try (PrintWriter out = new PrintWriter(Files.newBufferedWriter(dir.resolve("znodes.txt")))) {
      out.println("# Written by Storm 2.8.3. Regenerate with bench/peers/storm/fixture.sh. Path, tab, data.");
      dumpNodes(new ZooKeeper(System.getenv("ZK"), 30000, event -> {}), "/transactional", out);
    }
    for (Stream s : STREAMS) {
      try (PrintWriter out = new PrintWriter(Files.newBufferedWriter(dir.resolve(s.name + ".jsonl")))) {
        states.get(s.name).forEach((user, v) -> out.printf("{\"user\":\"%s\",\"records\":%s,\"total\":%s}%n", user, opaque(v, 0), opaque(v, 1)));
      }
    }
    admin.deleteTopics(STREAMS.stream().map(Stream::topic).toList()).all().get();
    Runtime.getRuntime().halt(0); // the states hang
  }
}
