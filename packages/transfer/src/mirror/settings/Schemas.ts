/**
 * Makes the target's registry follow the source's. An import takes several requests per subject, so a poll searches both
 * registries, and imports only the subjects that have changed since the state recorded them.
 */
import { createHash } from "node:crypto"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Call, RegistryError } from "@chronik-effect/client/registry/RegistryCalls.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { Code } from "@chronik-effect/schemas/registry/RegistryError.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import { importRegistry, withRetries } from "../../schemas/Import.ts"
import { planImport } from "../../schemas/ImportPlan.ts"
import type { ImportReason } from "../../schemas/ImportReason.ts"
import {
  CONCURRENTLY,
  configOf,
  type Inventory,
  readInventory,
  readSource,
  searchVersions,
  settingsOf
} from "../../schemas/Inventory.ts"
import { type Review, reviewing } from "../state/Entries.ts"
import type { Follower, Mirror } from "../state/Mirror.ts"
import type { MirrorReason } from "../state/MirrorReason.ts"

/** No route lists configs, so the subjects take turns. A cutover reads all. */
const CONFIGS_PER_POLL = 20
/** The pause after a poll is a multiple of the poll's duration, within limits. */
const PAUSE = { factor: 20, msMin: 5_000, msMax: 60_000 }
const LINES_MAX = 20
const ONE_WRITER =
  "Register schemas only in the source's registry until the last cutover. Otherwise their ids conflict."
const NO_SEARCH =
  'The source\'s registry cannot list all schemas at once, so a cutover takes as long as "schema import".'

type Reviewed = Effect.fn.Return<Review, RegistryError | ClientError>

const digestOf = (value: unknown): string =>
  createHash("sha256")
    .update(JSON.stringify([value]))
    .digest("base64")
const placeOf = ({ subject, version, id, deleted }: Inventory["versions"][number]): string =>
  `${id} ${version} ${deleted} ${subject}`

/** A plan has all problems. A running mirror repeats them with each status, so it counts those above `max`. */
const problemsOf = (causes: ReadonlyArray<ImportReason>, max = causes.length): ReadonlyArray<MirrorReason> => [
  ...causes.slice(0, max).map((cause) => ({ _tag: "schemas-not-copied", cause }) as const),
  ...(causes.length > max ? [{ _tag: "more-schema-problems", count: causes.length - max } as const] : [])
]

const plan = Effect.fnUntraced(function* (from: Call, to: Call): Reviewed {
  const source = yield* readSource(from, [])
  const { conflicts, omissions } = planImport(source, yield* readInventory(to, source.settings.keys(), true))
  return {
    counts: { schemas: source.versions.length },
    differences: (yield* searchVersions(from)) ? [ONE_WRITER] : [ONE_WRITER, NO_SEARCH],
    problems: problemsOf([...conflicts, ...omissions])
  }
})

function makePoll({ state }: Mirror, from: Call, to: Call, isCutover: boolean) {
  let turn = 0
  let clean: { digest: string; review: Review } | undefined
  return Effect.gen(function* (): Reviewed {
    const [source, target] = yield* Effect.all([searchVersions(from), searchVersions(to)], CONCURRENTLY)
    const present = new Set(target?.map(placeOf))
    const subjects = [...Map.groupBy(source ?? [], ({ subject }) => subject)]
    const due = turn++ % Math.ceil(subjects.length / CONFIGS_PER_POLL)
    const changed = new Map<string, ReadonlyArray<string>>()
    const check = Effect.fnUntraced(function* ([subject, versions]: (typeof subjects)[number], at: number) {
      const saved = state.get(`subject:${subject}`, Schema.Array(Schema.String))
      const isCopied = saved?.[0] === digestOf(versions) && versions.every((one) => present.has(placeOf(one)))
      if (isCopied && !isCutover && Math.floor(at / CONFIGS_PER_POLL) !== due) return
      // To halve its requests, a cutover reads a mode only if the subject had one.
      const { config = {}, mode = "" } =
        isCopied && isCutover && !saved[2]
          ? { config: yield* configOf(from, subject) }
          : (yield* settingsOf(from, subject))[1]
      const current = [digestOf(versions), digestOf(config), mode]
      if (!isCopied || saved.join() !== current.join()) changed.set(subject, current)
    })
    yield* Effect.forEach(subjects, check, CONCURRENTLY)
    const digest = digestOf([subjects.length, [...present], yield* configOf(from, null)])
    if (source && changed.size === 0 && clean?.digest === digest) return clean.review
    clean = undefined
    // An interrupted import leaves its subjects in import mode, so they must count as changed until it has finished.
    yield* state.set([...changed.keys()].map((subject) => [`subject:${subject}`, undefined]))
    const { findings, warnings } = yield* importRegistry(from, to, () => {}, source && [...changed.keys()])
    const problems = findings.filter(({ level }) => level === "problem").map(({ reason }) => reason)
    if (problems.length > 0) return { problems: problemsOf(problems, LINES_MAX) }
    yield* state.set([...changed].map(([subject, digests]) => [`subject:${subject}`, digests]))
    const differences = warnings.slice(0, LINES_MAX)
    if (warnings.length > LINES_MAX)
      differences.push(`The schemas have ${plural(warnings.length - LINES_MAX, "more warning")}.`)
    clean = { digest, review: { differences } }
    return clean.review
  })
}

export function schemaFollower(mirror: Mirror, from: Call, to: Call, isCutover: boolean): Follower {
  const poll = makePoll(mirror, withRetries(from), withRetries(to), isCutover)
  const reported = (review: typeof poll): Effect.Effect<Review, ClientError> =>
    Effect.catchTag(review, "RegistryError", ({ message }) =>
      Effect.succeed({ problems: problemsOf([{ _tag: "registry-failed", detail: message }]) })
    )
  let [last, dueMs]: [Review, number] = [{}, 0]
  const paced = Effect.gen(function* () {
    const startMs = yield* Clock.currentTimeMillis
    if (!isCutover && startMs < dueMs) return last
    // The other command may import the same subject, and end its import mode.
    last = yield* reported(Effect.retry(poll, { while: ({ code }) => code === Code.NOT_PERMITTED, times: 3 }))
    const endMs = yield* Clock.currentTimeMillis
    dueMs = endMs + Math.min(Math.max((endMs - startMs) * PAUSE.factor, PAUSE.msMin), PAUSE.msMax)
    return last
  })
  // A wrong URL fails at once, without retries.
  const probe = Effect.forEach([from, to], (call) => call("GET", "/subjects?limit=1", Schema.Array(Schema.String)))
  return reviewing(mirror, (topics) =>
    topics ? paced : reported(Effect.andThen(probe, plan(withRetries(from), withRetries(to))))
  )
}
