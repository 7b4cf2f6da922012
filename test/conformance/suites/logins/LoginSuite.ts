/**
 * Tests six clients over TLS with every SASL mechanism. Each client must produce and consume a record, and must report
 * an authentication error for a wrong password or an untrusted token.
 */
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { jars } from "../java/Jars.ts"
import { JavaTools } from "../java/JavaTools.ts"
import { describeFailure, type Finished, folder, installed, must, run } from "../Programs.ts"
import { pythonOf } from "../python/PythonSuite.ts"
import { type Case, Cases, type Context, missingProgram, type Suite } from "../Suite.ts"
import { PASSWORD, type SecuredBroker, USER, withSecuredBroker } from "./SecuredBroker.ts"

const MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]
const JAVA = "4.4.0"

interface Attempt {
  readonly context: Context
  readonly door: SecuredBroker
  readonly mechanism: string
  /** A password or a token. */
  readonly secret: string
  readonly topic: string
}

/** Runs a client, which prints `read MECHANISM` when it has consumed its record. */
type Client = (attempt: Attempt) => Promise<Finished>

const argumentsOf = ({ door, mechanism, secret, topic }: Attempt) => [
  door.address,
  door.ca,
  mechanism,
  USER,
  secret,
  topic
]

const javaLogin = ({ mechanism, secret }: Attempt, tokenUrl: string): ReadonlyArray<string> => {
  const security = "org.apache.kafka.common.security"
  if (mechanism === "OAUTHBEARER") {
    return [
      `sasl.jaas.config=${security}.oauthbearer.OAuthBearerLoginModule required;`,
      `sasl.login.callback.handler.class=${security}.oauthbearer.OAuthBearerLoginCallbackHandler`,
      `sasl.oauthbearer.token.endpoint.url=${tokenUrl}`
    ]
  }
  const login = mechanism === "PLAIN" ? "plain.Plain" : "scram.Scram"
  return [`sasl.jaas.config=${security}.${login}LoginModule required username="${USER}" password="${secret}";`]
}

const java: Client = async (attempt) => {
  const { context, door, mechanism, secret, topic } = attempt
  const classpath = await jars(JAVA)
  if (classpath.missing !== undefined) throw missingProgram(classpath.missing)
  const [config, token] = [join(door.directory, "client.properties"), join(door.directory, "token")]
  const lines = [
    "security.protocol=SASL_SSL",
    `sasl.mechanism=${mechanism}`,
    "ssl.truststore.type=PEM",
    `ssl.truststore.location=${door.ca}`,
    ...javaLogin(attempt, `file:${token}`)
  ]
  writeFileSync(config, lines.join("\n"))
  writeFileSync(token, secret)
  const broker = { bootstrap: door.address, nodes: 1, dataDir: undefined, restart: undefined }
  const tools = new JavaTools(JAVA, classpath.path, broker, join(folder(context.cache, "java", JAVA), "classes.jsa"))
  const env = { JDK_JAVA_OPTIONS: `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:${token}` }
  const common = ["--bootstrap-server", door.address, "--topic", topic, "--command-config", config]
  const input = `read ${mechanism}\n`
  const written = await tools.attempt("org.apache.kafka.tools.ConsoleProducer", [...common, "--sync"], { env, input })
  if (written.code !== 0) return written
  const read = [...common, "--from-beginning", "--max-messages", "1", "--timeout-ms", "30000"]
  return tools.attempt("org.apache.kafka.tools.consumer.ConsoleConsumer", read, { env })
}

const go: Client = async (attempt) => {
  if (!installed("go", "version")) throw missingProgram("Go is not installed (Debian package golang, or newer).")
  const out = folder(attempt.context.cache, "go", "bin")
  const cwd = join(import.meta.dirname, "../go")
  await must("go", ["build", "-o", `${out}/`, "./login"], { cwd, timeoutMs: 300_000 })
  return run(join(out, "login"), argumentsOf(attempt))
}

const python =
  (environment: string, library: string): Client =>
  async (attempt) => {
    const script = join(import.meta.dirname, "../python/login.py")
    return run(await pythonOf(attempt.context, environment), [script, library, ...argumentsOf(attempt)])
  }

const node =
  (library: string): Client =>
  (attempt) =>
    run(process.execPath, [join(import.meta.dirname, "login.ts"), library, ...argumentsOf(attempt)])

const CLIENTS: Readonly<Record<string, Client>> = {
  [`Java ${JAVA}`]: java,
  "franz-go": go,
  "kafka-python-3.0": python("kafka-python-3.0", "kafka"),
  "confluent-kafka": python("confluent-kafka", "confluent"),
  kafkajs: node("kafkajs"),
  platformatic: node("platformatic")
}

const REJECTION = /authentication|password is wrong|wrong credentials|invalid_token/i

export const loginSuite: Suite = {
  name: "logins",
  about: "Java, franz-go, kafka-python, librdkafka, kafkajs and @platformatic/kafka over TLS, with each mechanism",
  prepare: () => Promise.resolve(undefined),
  run: (context): Promise<ReadonlyArray<Case>> =>
    withSecuredBroker("SASL_SSL", {}, async (door) => {
      const cases = new Cases(context)
      for (const [name, client] of Object.entries(CLIENTS)) {
        for (const mechanism of MECHANISMS) {
          const [right, wrong] = mechanism === "OAUTHBEARER" ? [door.token, door.foreignToken] : [PASSWORD, "wrong"]
          const attempt = { context, door, mechanism, topic: `${name.replace(" ", "-")}-${mechanism}` }
          await cases.add(`${name}: ${mechanism}`, async () => {
            const taken = await client({ ...attempt, secret: right })
            if (!taken.stdout.includes(`read ${mechanism}`)) throw new Error(describeFailure(taken))
            const rejected = await client({ ...attempt, secret: wrong })
            if (rejected.code === 0 || !REJECTION.test(rejected.stdout + rejected.stderr)) {
              throw new Error(`A wrong secret did not cause an authentication error: ${describeFailure(rejected)}`)
            }
          })
        }
      }
      return cases.all
    })
}
