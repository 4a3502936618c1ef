import java.time.Duration;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ListState;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;

/**
 * A Flink job that counts and sums the committed numbers of a topic, and prints both at each checkpoint. It has no group, so only
 * its checkpoints know its offsets. Arguments: brokers, topic, the directory of checkpoints, and perhaps one to resume from.
 */
public final class Tally implements MapFunction<String, String>, CheckpointedFunction {
    private transient ListState<long[]> state;
    private long count;
    private long sum;

    public static void main(String[] args) throws Exception {
        Configuration settings = new Configuration();
        settings.setString("execution.checkpointing.dir", "file://" + args[2]);
        settings.setString("execution.checkpointing.num-retained", "3");
        settings.setString("restart-strategy.type", "none");
        if (args.length > 3) {
            settings.setString("execution.state-recovery.path", "file://" + args[3]);
        }
        KafkaSource<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(args[0])
            .setTopics(args[1])
            .setProperty("isolation.level", "read_committed")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(1, settings);
        flink.enableCheckpointing(Duration.ofSeconds(1).toMillis());
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "numbers").uid("numbers")
            .map(new Tally()).uid("tally")
            .sinkTo(new DiscardingSink<>());
        flink.execute("tally");
    }

    @Override
    public String map(String number) {
        count++;
        sum += Long.parseLong(number);
        return number;
    }

    @Override
    public void initializeState(FunctionInitializationContext context) throws Exception {
        state = context.getOperatorStateStore().getListState(new ListStateDescriptor<>("tally", long[].class));
        for (long[] stored : state.get()) {
            count = stored[0];
            sum = stored[1];
            System.out.println("resumed with count=" + count);
        }
    }

    @Override
    public void snapshotState(FunctionSnapshotContext context) throws Exception {
        state.clear();
        state.add(new long[] {count, sum});
        System.out.println("tally count=" + count + " sum=" + sum + ".");
    }
}
