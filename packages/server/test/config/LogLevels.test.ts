import { layerLogging } from "@chronik-effect/server/config/Logging.ts"
import { LogLevels, make, SETTABLE_LEVELS } from "@chronik-effect/server/config/LogLevels.ts"
import { Effect } from "effect"
import { describe, expect, it, vi } from "vitest"

describe("the log level", () => {
  it("accepts only Kafka's level names", () => {
    const levels = make("warn")
    expect(levels.name()).toBe("WARN")
    expect(SETTABLE_LEVELS).toEqual(["DEBUG", "ERROR", "FATAL", "INFO", "TRACE", "WARN"])
    for (const name of SETTABLE_LEVELS) {
      expect(levels.set(name)).toBe(true)
      expect(levels.name()).toBe(name)
    }
    for (const name of ["OFF", "warn", "", "LOUD"]) expect(levels.set(name)).toBe(false)
    expect(make("none").name()).toBe("OFF")
    expect(make("none").writes("Fatal")).toBe(false)
  })

  it.each([
    ["warn", true, ["audit"]],
    ["none", true, ["audit"]],
    ["warn", false, []]
  ] as const)("%s spares the audit log only if it is exempt: %s", (logLevel, auditsAtEveryLevel, expected) => {
    const written: Array<unknown> = []
    const log = ({ message }: { readonly message: ReadonlyArray<unknown> }) => void written.push(...message)
    const observer = { log, spans: undefined, sample: 0, metrics: undefined, attached: () => {} }
    Effect.andThen(Effect.logInfo("quiet"), Effect.annotateLogs(Effect.logInfo("audit"), { log: "audit" })).pipe(
      Effect.provide(layerLogging({ logFormat: "json", logLevel, auditsAtEveryLevel, observer })),
      Effect.runSync
    )
    expect(written).toEqual(expected)
  })

  it("decides line by line what is written, while the node runs", () => {
    const written: Array<string> = []
    const spy = vi.spyOn(console, "error").mockImplementation((line) => void written.push(String(line)))
    try {
      Effect.runSync(
        Effect.gen(function* () {
          const levels = yield* LogLevels
          yield* Effect.logDebug("quiet")
          yield* Effect.logInfo("one")
          levels.set("DEBUG")
          yield* Effect.logDebug("two")
          levels.set("ERROR")
          yield* Effect.logWarning("quiet")
          yield* Effect.logError("three")
        }).pipe(Effect.provide(layerLogging({ logFormat: "logfmt", logLevel: "info" })))
      )
    } finally {
      spy.mockRestore()
    }
    expect(written.map((line) => /message=(\w+)/.exec(line)?.[1])).toEqual(["one", "two", "three"])
  })
})
