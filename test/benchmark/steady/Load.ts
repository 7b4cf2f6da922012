/**
 * Builds and drives the load programs, `load.c` and `SteadyLoad.java`. Both take the arguments `BOOTSTRAP TOPIC PARTITIONS`
 * and need an empty topic.
 *
 * Each line of their input, `RATE SECONDS REPLAY`, starts a stage. An idempotent producer (acks=all, linger of 5 ms) sends
 * records of 1 KiB to random partitions, and a consumer reads them. If REPLAY is 1, a second consumer starts halfway, and
 * reads from offset 0 until it has caught up or the stage ends. A program prints `done` when all records have arrived, and
 * then a line of figures. Latency counts from when a record was due, so a stall is charged to every record that it delays.
 */
import { execFileSync, spawn } from "node:child_process"
import { delimiter, join } from "node:path"
import { createInterface } from "node:readline"
import { kafkaJars } from "../../kafka/Jars.ts"
import { killAll } from "../../support/Children.ts"
import { type Figures, parseFigures } from "../Rows.ts"

export type Command = readonly [program: string, ...args: Array<string>]

export interface Load {
  /** Runs a stage, and fails on an error or a missing record. `costs` is called when the last record has arrived. */
  readonly run: (rate: number, seconds: number, replay?: boolean, costs?: () => Figures) => Promise<Figures>
  readonly stop: () => Promise<void>
}

const JVM = ["-Xms1g", "-Xmx1g", "-XX:+UseParallelGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
const OVERTIME_SECONDS_MAX = 180

function compile(needs: string, ...[program, ...args]: Command): void {
  try {
    execFileSync(program, args, { cwd: import.meta.dirname, stdio: "inherit" })
  } catch (cause) {
    throw new Error(`Cannot compile the load program. It needs ${needs}.`, { cause })
  }
}

/** Compiles a client's program into `folder`, and returns the command that runs it. */
export async function compileLoad(client: string, folder: string): Promise<Command> {
  if (client === "java") {
    const jars = (await kafkaJars()).filter((jar) => /(kafka-clients|slf4j-)[^/]*$/.test(jar))
    const classes = [folder, ...jars].join(delimiter)
    compile("JDK 17 or later", "javac", "-cp", classes, "-d", folder, "SteadyLoad.java")
    return ["java", ...JVM, "-cp", classes, "SteadyLoad"]
  }
  const program = join(folder, "load")
  compile("the Debian packages gcc and librdkafka-dev", "cc", "-O2", "-o", program, "load.c", "-lrdkafka", "-lpthread")
  return [program]
}

export function startLoad([program, ...args]: Command): Load {
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] })
  const kill = (): void => void child.kill("SIGKILL")
  process.on("exit", kill)
  child.once("exit", () => process.off("exit", kill))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const nextLine = async (): Promise<string> => {
    const { done, value } = await lines.next()
    if (done) throw new Error(`The load program failed, or fell more than ${OVERTIME_SECONDS_MAX} s behind its rate.`)
    return value
  }
  const run: Load["run"] = async (rate, seconds, replay = false, costs) => {
    const timeout = setTimeout(kill, (seconds + OVERTIME_SECONDS_MAX) * 1_000).unref()
    child.stdin.write(`${rate} ${seconds} ${Number(replay)}\n`)
    await nextLine()
    const figures = { ...costs?.(), ...parseFigures(await nextLine()) }
    clearTimeout(timeout)
    if (figures.missing === 0 && figures.errors === 0) return figures
    throw new Error(
      `The load of ${rate} records/s had ${figures.missing} missing records and ${figures.errors} errors.`
    )
  }
  return { run, stop: () => killAll([child]) }
}
