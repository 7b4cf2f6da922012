import { type ChildProcess, spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import * as fs from "node:fs"
import * as os from "node:os"
import * as path from "node:path"
import { fileURLToPath } from "node:url"
import { expect, it } from "@effect/vitest"
import { Clock, Duration, Effect } from "effect"
import { type ClaimOptions, claimDirectory } from "../../src/files/DirectoryClaim.ts"

const CLAIM = fileURLToPath(new URL("../../src/files/DirectoryClaim.ts", import.meta.url))

const directory = Effect.acquireRelease(
  Effect.sync(() => fs.mkdtempSync(path.join(os.tmpdir(), "chronik-claim-"))),
  (made) => Effect.sync(() => fs.rmSync(made, { recursive: true, force: true }))
)

/** Another process that holds the claim until it is killed. */
const holder = (held: string, options: ClaimOptions = {}) =>
  Effect.acquireRelease(
    Effect.promise(async () => {
      const program = `import { Effect } from "effect"; import { claimDirectory } from ${JSON.stringify(CLAIM)}
        setInterval(() => {}, 1000)
        const claim = claimDirectory(${JSON.stringify(held)}, ${JSON.stringify(options)})
        await Effect.runPromise(Effect.scoped(Effect.andThen(claim, Effect.sync(() => console.log("held")).pipe(Effect.andThen(Effect.never)))))`
      const child = spawn(process.execPath, ["--input-type=module", "-e", program], {
        cwd: path.dirname(CLAIM),
        stdio: ["ignore", "pipe", "inherit"]
      })
      await once(child.stdout, "data")
      return child
    }),
    (child) => Effect.sync(() => child.kill("SIGKILL"))
  )

const killed = (child: ChildProcess) =>
  Effect.promise(async () => {
    const exited = once(child, "exit")
    child.kill("SIGKILL")
    await exited
  })

const files = (held: string) => fs.readdirSync(path.join(held, "lock")).length

it.live(
  "the holder is visible through the files, and after it is killed the next process cleans up without waiting",
  () =>
    Effect.gen(function* () {
      const base = yield* directory
      // Longer than a socket address can be.
      const held = path.join(base, "d".repeat(120), "e".repeat(120))
      fs.mkdirSync(held, { recursive: true })
      for (let life = 0; life < 2; life++) {
        const child = yield* holder(held)
        expect(yield* Effect.scoped(claimDirectory(held))).toEqual({ heldBy: child.pid })
        yield* killed(child)
        expect(files(held)).toBe(2)
      }
      yield* Effect.scoped(Effect.map(claimDirectory(held), (claim) => expect(claim).toHaveProperty("lost")))
      expect(files(held)).toBe(0)
    }),
  60_000
)

it.live(
  "exactly one of many concurrent processes gets it, even over a dead holder's files",
  () =>
    Effect.gen(function* () {
      const held = yield* directory
      yield* killed(yield* holder(held))
      const claims = yield* Effect.all(
        Array.from({ length: 8 }, () => claimDirectory(held)),
        { concurrency: "unbounded" }
      )
      expect(claims.filter((claim) => "lost" in claim).length).toBe(1)
      expect(claims.filter((claim) => "heldBy" in claim && claim.heldBy === process.pid).length).toBe(7)
    }),
  60_000
)

it.live(
  "a holder finds out that its lock was removed or taken",
  () =>
    Effect.gen(function* () {
      for (const harm of ["removed", "taken"]) {
        const held = yield* directory
        const claim = yield* claimDirectory(held)
        if (!("lost" in claim)) throw new Error("a new directory is free")
        expect(claim.lost()).toBeUndefined()
        if (harm === "removed") fs.rmSync(path.join(held, "lock"), { recursive: true })
        else fs.writeFileSync(path.join(held, "lock", "2"), "")
        let lost = claim.lost()
        for (; lost === undefined; lost = claim.lost()) yield* Effect.yieldNow
        expect(lost).toContain(harm === "removed" ? "can no longer be verified" : "another process has taken")
      }
    }),
  60_000
)

/** The directory as another host sees it: nothing listens on the socket. */
const seenFromAfar = (held: string) => {
  const folder = path.join(held, "lock")
  for (const name of fs.readdirSync(folder)) if (name.endsWith(".socket")) fs.rmSync(path.join(folder, name))
}

it.live(
  "on a shared file system, another host sees the holder's heartbeat",
  () =>
    Effect.gen(function* () {
      const held = yield* directory
      const child = yield* holder(held, { machine: "one", shared: true })
      seenFromAfar(held)
      expect(yield* Effect.scoped(claimDirectory(held, { machine: "two", shared: true }))).toEqual({
        heldBy: child.pid
      })
    }),
  60_000
)

it.effect(
  "a holder is dead after ten seconds without a heartbeat, or immediately on the same host",
  () =>
    Effect.gen(function* () {
      const held = yield* directory
      const clock = yield* Clock.Clock
      for (const { machine, waitsMs } of [
        // The silence timeout, plus two heartbeats for a holder that wakes at the last moment.
        { machine: "one", waitsMs: 12_000 },
        { machine: "two", waitsMs: 0 }
      ]) {
        yield* killed(yield* holder(held, { machine, shared: true }))
        let sleptMs = 0
        const sleep = (duration: Duration.Duration) =>
          Effect.sync(() => {
            sleptMs += Duration.toMillis(duration)
          })
        const claim = yield* Effect.scoped(claimDirectory(held, { machine: "two", shared: true })).pipe(
          Effect.provideService(Clock.Clock, Object.create(clock, { sleep: { value: sleep } }))
        )
        expect(claim).toHaveProperty("lost")
        expect(sleptMs).toBe(waitsMs)
      }
    }),
  60_000
)

it.live.skipIf(process.platform === "win32")(
  "a claim outlasts a lack of file descriptors, and still notices its loss",
  () =>
    Effect.gen(function* () {
      const held = yield* directory
      const program = `import fs from "node:fs"; import { Effect } from "effect"; import { claimDirectory } from ${JSON.stringify(CLAIM)}
      await Effect.runPromise(Effect.scoped(Effect.map(claimDirectory(${JSON.stringify(held)}, { shared: false }), ({ lost }) => {
        const { stdout } = process
        try { for (;;) fs.openSync("/dev/null") } catch {}
        let now = Date.now()
        const later = () => { now += 1000; Date.now = () => now; return lost() === undefined }
        const before = later()
        fs.unlinkSync(${JSON.stringify(path.join(held, "lock", "1"))})
        stdout.write(String([before, later()]))
      })))`
      const args = ["-c", 'ulimit -n 512 && exec "$@"', "sh", process.execPath, "--input-type=module", "-e", program]
      expect(spawnSync("sh", args, { cwd: path.dirname(CLAIM), encoding: "utf8" }).stdout).toBe("true,false")
    }),
  60_000
)
