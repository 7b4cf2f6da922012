/**
 * Every suite, in the order in which they run.
 */
import { debeziumSuite } from "./applications/debezium.ts"
import { flinkSuite } from "./applications/flink.ts"
import { springKafkaSuite } from "./applications/springKafka.ts"
import { goSuites } from "./go/GoSuite.ts"
import { javaSuites } from "./java/JavaSuite.ts"
import { confluentSuite } from "./javascript/ConfluentSuite.ts"
import { kafkaTests } from "./kafka/KafkaTests.ts"
import { librdkafkaClassic, librdkafkaConsumer } from "./librdkafka/Librdkafka.ts"
import { loginSuite } from "./logins/LoginSuite.ts"
import { npmSuites } from "./NpmTests.ts"
import { pythonSuites } from "./python/PythonSuite.ts"
import type { Suite } from "./Suite.ts"

export const SUITES: ReadonlyArray<Suite> = [
  ...npmSuites,
  confluentSuite,
  ...pythonSuites,
  ...goSuites,
  ...javaSuites,
  debeziumSuite,
  flinkSuite,
  springKafkaSuite,
  loginSuite,
  librdkafkaClassic,
  librdkafkaConsumer,
  kafkaTests
]
