import java.time.Duration;
import java.util.List;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.DltHandler;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.config.TopicBuilder;
import org.springframework.kafka.core.ConsumerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.core.ProducerFactory;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.requestreply.ReplyingKafkaTemplate;
import org.springframework.messaging.handler.annotation.SendTo;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import org.springframework.util.backoff.FixedBackOff;

/**
 * Sends a record for each line "TOPIC KEY VALUE" of the standard input. For each record that a listener receives, it
 * prints the key, a tab, the topic and the value.
 *
 * Usage: SpringListeners --prefix=PREFIX --spring.kafka.bootstrap-servers=BOOTSTRAP. Runs until it is stopped.
 */
@Configuration(proxyBeanMethods = false)
@EnableAutoConfiguration
public class SpringListeners {
  static final Duration TIMEOUT = Duration.ofMinutes(1);

  @SuppressWarnings("unchecked")
  public static void main(String[] args) throws Exception {
    var context = SpringApplication.run(SpringListeners.class, args);
    ReplyingKafkaTemplate<Object, Object, String> template = context.getBean(ReplyingKafkaTemplate.class);
    if (!template.waitForAssignment(TIMEOUT)) throw new IllegalStateException("The reply topic was not assigned.");
    System.out.println("Ready");
    for (var input = new Scanner(System.in); input.hasNext(); ) {
      var record = new ProducerRecord<Object, Object>(input.next(), input.next(), input.next());
      if (record.topic().endsWith("-requests")) {
        var reply = template.sendAndReceive(record, TIMEOUT).get();
        print(record.key(), reply.topic(), reply.value());
      } else {
        template.send(record);
      }
    }
  }

  static void print(Object key, String topic, String value) {
    System.out.println(key + "\t" + topic + " " + value);
  }

  static void print(ConsumerRecord<String, String> record) {
    print(record.key(), record.topic(), record.value());
  }

  static void process(ConsumerRecord<String, String> record) {
    print(record);
    if (record.value().startsWith("poison")) throw new IllegalStateException("The record is poison.");
  }

  @RetryableTopic(attempts = "3", backOff = @BackOff(delay = 100, multiplier = 2), numPartitions = "3")
  @KafkaListener(id = "${prefix}-orders", topics = "${prefix}-orders", concurrency = "3")
  void onOrder(ConsumerRecord<String, String> record) {
    process(record);
  }

  @DltHandler
  void onDeadOrder(ConsumerRecord<String, String> record) {
    print(record);
  }

  @KafkaListener(id = "${prefix}-batches", topics = "${prefix}-batches", batch = "true")
  void onBatch(List<ConsumerRecord<String, String>> records) {
    records.forEach(SpringListeners::print);
  }

  @KafkaListener(id = "${prefix}-payments", topics = "${prefix}-payments", containerFactory = "blockingRetries")
  void onPayment(ConsumerRecord<String, String> record) {
    process(record);
  }

  @KafkaListener(id = "${prefix}-payments-dlt", topics = "${prefix}-payments-dlt")
  void onDeadPayment(ConsumerRecord<String, String> record) {
    print(record);
  }

  @KafkaListener(id = "${prefix}-requests", topics = "${prefix}-requests")
  @SendTo
  String onRequest(String value) {
    return value.toUpperCase();
  }

  /** The broker creates the other topics on their first use. */
  @Bean
  static KafkaAdmin.NewTopics topics(@Value("${prefix}") String prefix) {
    return new KafkaAdmin.NewTopics(
        TopicBuilder.name(prefix + "-orders").partitions(3).build(),
        TopicBuilder.name(prefix + "-batches").partitions(2).config("retention.ms", "600000").build());
  }

  @Bean
  static ConcurrentKafkaListenerContainerFactory<String, String> blockingRetries(
      ConsumerFactory<String, String> consumers, KafkaTemplate<Object, Object> template) {
    var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
    factory.setConsumerFactory(consumers);
    factory.setCommonErrorHandler(
        new DefaultErrorHandler(new DeadLetterPublishingRecoverer(template), new FixedBackOff(100, 2)));
    return factory;
  }

  /** The only template, so it also sends the replies, the retries and the dead letters. */
  @Bean
  static ReplyingKafkaTemplate<Object, Object, String> kafkaTemplate(
      ProducerFactory<Object, Object> producers,
      ConsumerFactory<Object, String> consumers,
      @Value("${prefix}-replies") String topic) {
    var properties = new ContainerProperties(topic);
    properties.setGroupId(topic);
    return new ReplyingKafkaTemplate<>(producers, new KafkaMessageListenerContainer<>(consumers, properties));
  }

  /** Resumes the partitions of the retry topics after their delay. */
  @Bean
  static TaskScheduler taskScheduler() {
    return new ThreadPoolTaskScheduler();
  }
}
