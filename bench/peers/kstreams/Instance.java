import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.streams.KafkaStreams;

/** One of several instances of Peer's application. It answers each command on standard input with a number. */
public class Instance {
  public static void main(String[] args) throws Exception {
    String brokers = Peer.env("BOOTSTRAP", "127.0.0.1:9092");
    String app = Peer.env("APP", "bench");
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
    try (KafkaStreams streams = Peer.start(brokers, app);
        Admin admin = Admin.create(Map.of("bootstrap.servers", brokers))) {
      for (String command; (command = in.readLine()) != null; ) {
        if (streams.state() == KafkaStreams.State.ERROR) {
          System.exit(1);
        }
        long answer = 0;
        switch (command) {
          case "tasks" -> {
            if (streams.state() == KafkaStreams.State.RUNNING) {
              answer = streams.metadataForLocalThreads().stream().mapToLong(t -> t.activeTasks().size()).sum();
            }
          }
          case "pause" -> streams.pause();
          case "resume" -> streams.resume();
          case "added" -> answer = Peer.added.sum();
          case "committed" -> answer = Peer.committed(admin, app) ? 1 : 0;
          case "totals" -> Peer.writeTotals(streams);
          default -> throw new IllegalArgumentException(command);
        }
        System.out.println("ANSWER " + answer);
        System.out.flush();
      }
    }
  }
}
