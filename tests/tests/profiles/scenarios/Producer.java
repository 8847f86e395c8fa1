// Creates the Kafka topic `orders`, which broker 1 leads and broker 2 follows. Produces once there is any input.

import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

public class Producer {
    static final Map<String, Object> SETTINGS = Map.of("bootstrap.servers", "127.0.0.1:9091", "linger.ms", 100);
    static final String TOPIC = "orders";

    public static void main(String[] arguments) throws Exception {
        var admin = Admin.create(SETTINGS);
        var replicas = List.of(1, 2);
        admin.createTopics(List.of(new NewTopic(TOPIC, Map.of(0, replicas, 1, replicas)))).all().get();
        System.in.read();
        produce();
    }

    /** Sends 500 messages per second in the background. */
    static void produce() {
        var producer = new KafkaProducer<>(SETTINGS, new StringSerializer(), new StringSerializer());
        Runnable send = () -> producer.send(new ProducerRecord<>(TOPIC, "order".repeat(20)));
        Executors.newScheduledThreadPool(1).scheduleAtFixedRate(send, 0, 2, TimeUnit.MILLISECONDS);
    }
}
