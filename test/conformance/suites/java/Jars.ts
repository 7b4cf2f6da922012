/**
 * The class path of Apache Kafka's clients and command line tools, for the suites that run Java.
 */
import { distribution, type KafkaVersion, kafkaJars, missingForKafka } from "../../../kafka/Jars.ts"

export type { KafkaVersion }

/** `path` lists single files in a fixed order, because a class data sharing archive works only with the same class path. */
export type Jars = { readonly path: string; readonly missing?: undefined } | { readonly missing: string }

/** Returns the class path, or a message that names the missing program. */
export const jars = async (version: KafkaVersion): Promise<Jars> => {
  const missing = missingForKafka(version)
  return missing === undefined ? { path: (await kafkaJars(distribution(version))).join(":") } : { missing }
}
