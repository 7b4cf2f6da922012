/**
 * Is preloaded into a broker. SIGUSR2 starts a CPU profile of the main thread, and the next SIGUSR2 writes it to the file
 * in BENCH_PROFILE. Unlike `--cpu-prof`, this leaves out the start and the warm-up.
 */
import { writeFileSync } from "node:fs"
import { Session } from "node:inspector/promises"

const session = new Session()

process.once("SIGUSR2", async () => {
  process.once("SIGUSR2", async () => {
    const { profile } = await session.post("Profiler.stop")
    writeFileSync(process.env.BENCH_PROFILE!, JSON.stringify(profile))
  })
  session.connect()
  await session.post("Profiler.enable")
  await session.post("Profiler.start")
})
