import { brokerError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { play } from "../../../client/test/MemoryCluster.ts"
import type { Failure } from "../../src/engine/Checks.ts"
import { observeAndDecide } from "../../src/engine/Engine.ts"
import { filteredList } from "../../src/engine/Lists.ts"
import { isWarning, type Kind } from "../../src/engine/Plan.ts"

/** Makes a plan whose observations run one after the other. */
function planOf(...observations: ReadonlyArray<Effect.Effect<number, Failure>>) {
  const kind: Kind<null, ReadonlyArray<number | undefined>> = {
    observe: (_client, _change, look) =>
      Effect.forEach(observations, (one, at) => look({ _tag: "readers", topic: `t${at}` }, one)),
    decide: () => ({ change: null, effects: [], warnings: [], basis: {} }),
    perform: () => Effect.void
  }
  const { result, seconds } = play([], (client) => observeAndDecide(kind, client, null))
  return { seen: result.seen, unknowns: result.findings.filter(({ level }) => level === "unknown").length, seconds }
}

it("reports a failed observation as unknown, and goes on", () => {
  const failure = Effect.fail(clientError("protocol", "No."))
  expect(planOf(failure, Effect.succeed(1))).toEqual({ seen: [undefined, 1], unknowns: 1, seconds: 0 })
})

it("reports a silent observation as unknown, and also one for which no time is left", () => {
  expect(planOf(Effect.never, Effect.succeed(1))).toEqual({ seen: [undefined, 1], unknowns: 1, seconds: 4 })
  expect(planOf(Effect.never, Effect.never, Effect.succeed(1))).toEqual({
    seen: [undefined, undefined, undefined],
    unknowns: 3,
    seconds: 8
  })
})

it.each<[string, boolean, Failure, ReadonlyArray<string>]>([
  ["an outage stops a deletion", true, clientError("timeout", "No."), ["deletion-unchecked"]],
  ["an outage stops no other change", false, clientError("timeout", "No."), []],
  ["a missing permission stops nothing", true, brokerError(ErrorCode.GROUP_AUTHORIZATION_FAILED, "No"), []],
  ["a missing API stops nothing", true, clientError("unsupported", "No."), []],
  ["a filtered list stops nothing", true, filteredList("groups"), []]
])("%s", (_, deletes, failure, warnings) => {
  const kind: Kind<null, undefined> = {
    observe: (_client, _change, look) => look({ _tag: "readers", topic: "t" }, Effect.fail(failure)),
    decide: () => ({ change: null, effects: [], warnings: [], deletes, basis: {} }),
    perform: () => Effect.void
  }
  const { findings } = play([], (client) => observeAndDecide(kind, client, null)).result
  expect(findings.filter(isWarning).map(({ reason }) => reason._tag)).toEqual(warnings)
})
