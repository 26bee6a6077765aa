import java.util.concurrent.atomic.AtomicLong;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.state.MapState;
import org.apache.flink.api.common.state.MapStateDescriptor;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import org.apache.flink.util.Collector;

/** The job of bench/maps, with a MapState in RocksDB. */
public class Maps {
  static final long ENTRIES = Long.parseLong(Peer.env("ENTRIES", "1000"));
  static final long SIZE = Long.parseLong(Peer.env("KEYS", "10000")) * ENTRIES;
  static final long FIRST_MEASURED = SIZE + Long.parseLong(Peer.env("WARMUP", "500000"));
  static final long RECORDS = FIRST_MEASURED + Long.parseLong(Peer.env("N", "1000000"));

  static final AtomicLong updates = new AtomicLong();
  static final AtomicLong checksum = new AtomicLong();
  static volatile long began;
  static volatile long ended;

  static long entryOf(long n) {
    if (n < SIZE) {
      return n;
    }
    long z = n * 0x9e3779b97f4a7c15L;
    z = (z ^ z >>> 30) * 0xbf58476d1ce4e5b9L;
    z = (z ^ z >>> 27) * 0x94d049bb133111ebL;
    return ((z ^ z >>> 31) >>> 1) % SIZE;
  }

  static long cpuNanos() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos();
  }

  public static class Update extends KeyedProcessFunction<Long, Long, Long> {
    transient MapState<Long, Long> counts;

    @Override
    public void open(OpenContext c) {
      counts = getRuntimeContext().getMapState(new MapStateDescriptor<>("counts", Types.LONG, Types.LONG));
    }

    @Override
    public void processElement(Long n, Context c, Collector<Long> out) throws Exception {
      long entry = entryOf(n) % ENTRIES;
      if (n < SIZE) {
        counts.put(entry, 1L);
        return;
      }
      long count = counts.get(entry);
      counts.put(entry, count + 1);
      checksum.addAndGet(count);
      long done = SIZE + updates.incrementAndGet();
      if (done == FIRST_MEASURED) {
        began = cpuNanos();
      } else if (done == RECORDS) {
        ended = cpuNanos();
      }
    }
  }

  static long expectedChecksum() {
    int[] values = new int[(int) SIZE];
    long sum = 0;
    for (long n = 0; n < RECORDS; n++) {
      sum += values[(int) entryOf(n)]++;
    }
    return sum;
  }

  public static void main(String[] args) throws Exception {
    Configuration c = Peer.configuration();
    c.setString("pipeline.object-reuse", "true");
    c.setString("state.backend.rocksdb.use-bloom-filter", "true");
    StreamExecutionEnvironment e = Peer.environment(c);
    e.fromSequence(0, RECORDS - 1)
        .setParallelism(1)
        .keyBy(n -> entryOf(n) / ENTRIES, Types.LONG)
        .process(new Update())
        .returns(Types.LONG)
        .sinkTo(new DiscardingSink<>());
    e.execute("maps");
    if (checksum.get() != expectedChecksum()) {
      System.err.println("the checksum is wrong");
      System.exit(1);
    }
    System.out.printf("%.2f CPU seconds per million records%n", (ended - began) / 1e3 / (RECORDS - FIRST_MEASURED));
    System.exit(0);
  }
}
