/**
 * The suites for Python clients, each in its own virtual environment.
 */
import { existsSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { addReported, CLIENT_BROKER, clientEnvironment } from "../External.ts"
import { folder, installed, must, run } from "../Programs.ts"
import { type Case, Cases, type Context, missingProgram, type Suite } from "../Suite.ts"

interface Client {
  /** The name of the environment's folder. */
  readonly environment: string
  readonly about: string
  readonly packages: ReadonlyArray<string>
  readonly program: string
}

const CODECS = ["lz4==4.4.5", "zstandard==0.26.0", "python-snappy==0.7.3"]

const CLIENTS: ReadonlyArray<Client> = [
  {
    environment: "kafka-python-2.0",
    about: "kafka-python 2.0.2, which Linux distributions ship",
    packages: ["kafka-python==2.0.2", "six==1.17.0", ...CODECS],
    program: "kafka_python.py"
  },
  {
    environment: "kafka-python-3.0",
    about: "kafka-python 3.0.13",
    packages: ["kafka-python==3.0.13", ...CODECS],
    program: "kafka_python.py"
  },
  {
    environment: "aiokafka",
    about: "aiokafka 0.15.0",
    packages: ["aiokafka==0.15.0", ...CODECS],
    program: "aiokafka_client.py"
  },
  {
    environment: "confluent-kafka",
    about: "confluent-kafka 2.17.0, which bundles librdkafka 2.17",
    packages: ["confluent-kafka==2.17.0"],
    program: "confluent.py"
  }
]

const SECONDS_MAX = 600

type Place = Pick<Context, "cache" | "say">

const environmentOf = (context: Place, client: Client): string => join(context.cache, "python", client.environment)

const prepare = async (context: Place, client: Client): Promise<string | undefined> => {
  if (!installed("python3", "-m", "venv", "-h"))
    return "Python 3 with venv is not installed (Debian package python3-venv)."
  const environment = environmentOf(context, client)
  // The marker file's name includes the packages, so a changed list recreates the environment.
  const mark = join(environment, `${client.packages.join("+")}.complete`)
  if (existsSync(mark)) return undefined
  context.say(`  creating a virtual environment with ${client.packages.join(", ")}`)
  folder(context.cache, "python")
  await must("python3", ["-m", "venv", "--clear", environment], { timeoutMs: 120_000 })
  const pip = await run(join(environment, "bin", "pip"), ["install", "--quiet", ...client.packages], {
    timeoutMs: 300_000
  })
  if (pip.code !== 0)
    return `pip could not install ${client.packages.join(", ")}: ${pip.stderr.trim().split("\n").at(-1)}`
  writeFileSync(mark, "")
  return undefined
}

/**
 * Returns the interpreter of a client's environment, and creates the environment if necessary. Throws if it
 * cannot.
 */
export const pythonOf = async (context: Place, environment: string): Promise<string> => {
  const client = CLIENTS.find((one) => one.environment === environment)!
  const missing = await prepare(context, client)
  if (missing !== undefined) throw missingProgram(missing)
  return join(environmentOf(context, client), "bin", "python")
}

const runClient = (context: Context, client: Client): Promise<ReadonlyArray<Case>> =>
  context.withBroker(CLIENT_BROKER, async (broker) => {
    const cases = new Cases(context)
    const python = join(environmentOf(context, client), "bin", "python")
    const program = join(import.meta.dirname, client.program)
    const options = { timeoutMs: SECONDS_MAX * 1000, env: await clientEnvironment(cases, broker) }
    addReported(cases, await run(python, ["-B", program, broker.bootstrap], options))
    return cases.all
  })

export const pythonSuites: ReadonlyArray<Suite> = CLIENTS.map((client) => ({
  name: client.environment,
  about: client.about,
  prepare: (context) => prepare(context, client),
  run: (context) => runClient(context, client)
}))
