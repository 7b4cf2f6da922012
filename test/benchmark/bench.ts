/** `npm run bench -- NAME [OPTIONS]` runs a benchmark. Without a name, it runs `chronik-effect bench`. */
import { spawn } from "node:child_process"
import { join } from "node:path"

export const BENCHMARKS: ReadonlyMap<string, string> = new Map([
  ["accepting", "accepting.ts"],
  ["archive", "archive.ts"],
  ["assignor", "assignor.ts"],
  ["backup", "backup.ts"],
  ["budgets", "budgets.ts"],
  ["busy", "busy.ts"],
  ["capacity", "../capacity/measure.ts"],
  ["cleaning", "cleaning.ts"],
  ["commands", "commands.ts"],
  ["cost", "cost/cost.ts"],
  ["memory", "memory.ts"],
  ["mirror", "mirror/mirror.ts"],
  ["large-tier", "largeTier.ts"],
  ["links", "links.ts"],
  ["listings", "listings.ts"],
  ["moves", "moves.ts"],
  ["peers", "peers.ts"],
  ["queue", "queue.ts"],
  ["recording", "recording.ts"],
  ["scale", "scale.ts"],
  ["schemas", "schemas.ts"],
  ["share", "share.ts"],
  ["steady", "steady/steady.ts"],
  ["sustained", "sustained.ts"],
  ["targets", "targets.ts"],
  ["testkit", "testkit.ts"],
  ["first-test", "firstTest.ts"],
  ["ticks", "ticks.ts"],
  ["tls", "tls.ts"],
  ["topics", "topics.ts"],
  ["verifying", "verifying.ts"],
  ["failover", "../durability/clusterFailover.ts"],
  ["group-restart", "groupRestart.ts"],
  ["many", "../durability/clusterMany.ts"],
  ["slow-readers", "slowReaders.ts"]
])

if (import.meta.main) {
  const args = process.argv.slice(2)
  const [name, ...options] = args
  const [file, ...rest] =
    name === undefined || name.startsWith("-")
      ? ["../../packages/cli/bin/chronik-effect.js", "bench", ...args]
      : [BENCHMARKS.get(name), ...options]
  if (file === undefined) {
    console.error(`Unknown benchmark "${name}". Choose from ${[...BENCHMARKS.keys()].sort().join(", ")}.`)
    process.exit(2)
  }
  const child = spawn(process.execPath, [join(import.meta.dirname, file), ...rest], { stdio: "inherit" })
  // The terminal also sends SIGINT to the benchmark, which needs time to stop its brokers.
  process.on("SIGINT", () => {}).on("SIGTERM", () => child.kill())
  child.on("exit", (code) => process.exit(code ?? 1))
}
