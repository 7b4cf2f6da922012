/** The definition of `run`. */
import type { Command, Flag } from "../../args/Command.ts"
import { settingByName } from "../../settings/Setting.ts"

const settings = (names: string, change: Partial<Flag> = {}): ReadonlyArray<Flag> =>
  names.split(" ").map((name) => ({ ...settingByName.get(name)!, ...change }))

export const run: Command = {
  name: "run",
  doc: "Run a command, such as your tests, with a temporary broker",
  notes: [
    'Starts an in-memory broker as "serve --testing" does, runs the command, and stops the broker. Signals reach the command and its child processes. Exits with the code of the command, with 128 plus the number of the signal that ended it, with 127 if it is not found, or with 1 if the broker fails.',
    "The command gets the broker's address in KAFKA_BROKERS, KAFKA_BROKER, KAFKA_URL, KAFKA_BOOTSTRAP_SERVERS, KAFKA_BOOTSTRAP_SERVER, BOOTSTRAP_SERVERS, SPRING_KAFKA_BOOTSTRAP_SERVERS and CHRONIK_BOOTSTRAP_SERVER, the admin port in CHRONIK_ADMIN, and the schema registry in SCHEMA_REGISTRY_URL, KAFKA_SCHEMA_REGISTRY_URL and CHRONIK_SCHEMA_REGISTRY_URL. KAFKA_HOST and KAFKA_PORT are replaced if they are already set. The command does not start if another variable, in the environment or in a .env file, names a broker on another host.",
    'Of the variables that configure "serve", only CHRONIK_BROKER_* and CHRONIK_LOG_* apply.'
  ],
  arguments: [{ name: "command", doc: "The program to run and its arguments", repeated: true }],
  wrapsCommand: true,
  flags: [
    {
      name: "compose",
      value: "FILE",
      doc: "Use the ports and settings of the Kafka and schema registry services in this Docker Compose file. Later files and other flags override it",
      repeated: true
    },
    {
      name: "service",
      value: "NAME",
      doc: "With --compose: a broker service to start",
      fallback: "all brokers of the only cluster",
      repeated: true
    },
    { name: "topic", value: "NAME[:PARTITIONS]", doc: "Create this topic before the command runs", repeated: true },
    ...settings("apply schema-registry"),
    ...settings("kafka-port schema-registry-port", { fallback: "0" }),
    // Unlike `serve`, this command needs the port.
    ...settings("admin-port", {
      fallback: "0",
      doc: "HTTP port for the web console, traces, metrics and health checks; 0 picks a free port"
    }),
    { name: "set", value: "NAME=VALUE", doc: "Set a Kafka broker config, such as num.partitions=3", repeated: true },
    { name: "config", value: "FILE", doc: "Read settings from a TOML file or from Kafka's server.properties" },
    { name: "from", value: "DIR", doc: "Start from a copy of this data directory, which is only read" },
    { name: "strict", doc: "Reject and wait as a default Kafka does" },
    ...settings("default-partitions listener"),
    ...settings("log-level", { fallback: "warn" })
  ],
  flagGroups: {
    Flags: "topic apply schema-registry from strict",
    "Docker Compose": "compose service",
    Ports: "kafka-port schema-registry-port admin-port listener",
    "Broker settings": "set config default-partitions log-level"
  },
  examples: [
    ["Run tests that read KAFKA_BROKERS", "chronik-effect run -- npm test"],
    ["Run tests that expect localhost:9092", "chronik-effect run --kafka-port 9092 --topic orders:3 -- pytest"],
    ["Replace the Kafka containers of a Compose file", "chronik-effect run --compose compose.yaml -- npm test"]
  ],
  changes: { because: "its broker is temporary, and it cannot know what your program would do" },
  run: async (parsed) => (await import("./Run.ts")).run(parsed)
}
