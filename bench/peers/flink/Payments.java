import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichFlatMapFunction;
import org.apache.flink.api.common.serialization.AbstractDeserializationSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple3;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import org.apache.flink.util.Collector;

/** The job of bench/ours/payments.go: a reservation is released unless it is confirmed within ten minutes. */
public class Payments {
  static final long TIMEOUT_MS = 600_000;
  static final AtomicLong records = new AtomicLong();

  public static class Event {
    public String id;
    public boolean confirms;
    public long shop;
    public long cents;
    public long ms;
  }

  public static class Parse extends AbstractDeserializationSchema<Event> {
    transient ObjectReader json;

    @Override
    public void open(InitializationContext c) {
      json = new ObjectMapper().readerFor(Event.class);
    }

    @Override
    public Event deserialize(byte[] b) throws IOException {
      Peer.noteRecord();
      return json.readValue(b);
    }
  }

  /** Stores (shop, cents, deadline), and emits (shop, cents, confirmed). Tuples have Flink's fastest serializer. */
  public static class Reserve extends KeyedProcessFunction<String, Event, Tuple3<Long, Long, Boolean>>
      implements CheckpointListener {
    transient ValueState<Tuple3<Long, Long, Long>> reservation;
    long seen;

    @Override
    public void open(OpenContext c) {
      reservation = getRuntimeContext()
          .getState(new ValueStateDescriptor<>("reservation", Types.TUPLE(Types.LONG, Types.LONG, Types.LONG)));
    }

    @Override
    public void processElement(Event e, Context c, Collector<Tuple3<Long, Long, Boolean>> out) throws IOException {
      seen++;
      Tuple3<Long, Long, Long> r = reservation.value();
      if (!e.confirms && r == null) {
        long deadline = e.ms + TIMEOUT_MS;
        reservation.update(Tuple3.of(e.shop, e.cents, deadline));
        c.timerService().registerEventTimeTimer(deadline);
      } else if (e.confirms && r != null && e.ms < r.f2) {
        c.timerService().deleteEventTimeTimer(r.f2);
        reservation.clear();
        out.collect(Tuple3.of(r.f0, r.f1, true));
      }
    }

    @Override
    public void onTimer(long time, OnTimerContext c, Collector<Tuple3<Long, Long, Boolean>> out) throws IOException {
      Tuple3<Long, Long, Long> r = reservation.value();
      reservation.clear();
      out.collect(Tuple3.of(r.f0, r.f1, false));
    }

    @Override
    public void notifyCheckpointComplete(long id) {
      Peer.checkpoints.set(id);
    }

    @Override
    public void close() {
      records.addAndGet(seen);
    }
  }

  /** Adds up the outcomes for the check. It has no shuffle and no Flink state, so that it costs almost nothing. */
  public static class Tally extends RichFlatMapFunction<Tuple3<Long, Long, Boolean>, String> {
    final Map<Long, long[]> confirmed = new HashMap<>();
    final Map<Long, long[]> released = new HashMap<>();

    @Override
    public void flatMap(Tuple3<Long, Long, Boolean> outcome, Collector<String> out) {
      long[] total = (outcome.f2 ? confirmed : released).computeIfAbsent(outcome.f0, shop -> new long[2]);
      total[0]++;
      total[1] += outcome.f1;
    }

    @Override
    public void close() {
      confirmed.forEach((shop, total) -> report("confirmed-" + shop, total));
      released.forEach((shop, total) -> report("released-" + shop, total));
    }

    static void report(String key, long[] total) {
      Peer.totals.merge(key, total, (a, b) -> new long[] {a[0] + b[0], a[1] + b[1]});
    }
  }

  /** Runs the job, and returns the number of its records. */
  static long run(Configuration c) throws Exception {
    c.setString("pipeline.object-reuse", "true");
    c.setString("pipeline.generic-types", "false"); // fails instead of falling back to the slow Kryo
    c.setString("state.backend.rocksdb.use-bloom-filter", "true"); // half of the reads find nothing
    c.setString("state.backend.rocksdb.timer-service.factory", Peer.env("TIMERS", "ROCKSDB"));
    StreamExecutionEnvironment e = Peer.environment(c);
    WatermarkStrategy<Event> watermarks =
        WatermarkStrategy.<Event>forMonotonousTimestamps().withTimestampAssigner((event, produced) -> event.ms);
    e.fromSource(Peer.source(new Parse()), watermarks, "payments")
        .keyBy(event -> event.id, Types.STRING)
        .process(new Reserve())
        .flatMap(new Tally())
        .sinkTo(new DiscardingSink<>());
    e.execute("payments");
    return records.get();
  }
}
