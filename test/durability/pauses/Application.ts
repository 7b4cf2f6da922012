/** A producer or a consumer in a process of its own. As under a service manager, it restarts a second after an exit. */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { appendFileSync } from "node:fs"
import { join } from "node:path"
import { createInterface } from "node:readline"
import { setTimeout as pause } from "node:timers/promises"
import { conformanceCache } from "../../conformance/suites/Programs.ts"
import { pythonOf } from "../../conformance/suites/python/PythonSuite.ts"
import { run } from "../../deploy/kubernetes/Programs.ts"
import { kafkaJars } from "../../kafka/Jars.ts"
import { Progress } from "./Progress.ts"

export const LIBRARIES = ["kafkajs", "platformatic", "librdkafka", "java", "queue"] as const
export const ROLES = ["produce", "consume"] as const
export type Library = (typeof LIBRARIES)[number]
export type Role = (typeof ROLES)[number]
export type Programs = Readonly<Record<Library, ReadonlyArray<string>>>

const RESTART_MS = 1_000

/** Downloads the clients, compiles the Java program into the folder, and returns the command of each library. */
export async function preparePrograms(folder: string): Promise<Programs> {
  const own = (file: string): string => join(import.meta.dirname, file)
  const python = await pythonOf({ cache: conformanceCache(), say: console.error }, "confluent-kafka")
  const classPath = [folder, ...(await kafkaJars())].join(":")
  await run("javac -proc:none -cp", classPath, "-d", folder, own("Client.java"))
  const node = [process.execPath, "--no-warnings", own("client.ts")]
  const java = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx256m", "-cp", classPath, "Client"]
  return { kafkajs: node, platformatic: node, queue: node, librdkafka: [python, own("client.py")], java }
}

export class Application {
  readonly library: Library
  readonly role: Role
  readonly progress: Progress = new Progress()
  readonly errors: Array<string> = []
  restarts = 0

  constructor(library: Library, role: Role) {
    this.library = library
    this.role = role
  }

  async run([program, ...args]: ReadonlyArray<string>, logPath: string, stopped: AbortSignal): Promise<void> {
    const log = (line: string): void => appendFileSync(logPath, `${new Date().toISOString()} ${line}\n`)
    let child: ChildProcess | undefined
    stopped.addEventListener("abort", () => child?.kill("SIGKILL"))
    while (!stopped.aborted) {
      child = spawn(program!, args, { stdio: ["ignore", "pipe", "pipe"] })
      createInterface(child.stderr!).on("line", log)
      createInterface(child.stdout!).on("line", (line) => {
        const [kind, partition, offset] = line.split(" ")
        if (kind === "ok") this.progress.add(Number(partition), Number(offset), performance.now())
        else this.errors.push(line)
        log(line)
      })
      await once(child, "close")
      if (stopped.aborted) return
      this.restarts++
      await pause(RESTART_MS)
    }
  }
}
