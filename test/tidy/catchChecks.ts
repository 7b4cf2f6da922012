/** No exception handler may hide a failed assertion. */
import { type Problems, where, withinAny } from "./checks.ts"
import { FRONT_ENDS, IO_FOLDERS, inSource } from "./Layers.ts"
import type { Handler, Source } from "./Source.ts"

/** Code that wraps the runtime or a library, or that shows its exceptions to the user. */
const UNCHECKED = [
  ...IO_FOLDERS,
  ...FRONT_ENDS,
  ...["queue/index.ts", "queue/effect.ts", "queue/scoped", "queue/sender", "queue/worker/Runner.ts"].map(inSource),
  ...["topics/scoped", "console", "testkit/harness", "testkit/operations", "testkit/cluster", "schemas/protobuf"].map(
    inSource
  )
]

/** Calls into the runtime and libraries, which have none of our assertions. */
const FOREIGN =
  /^(JSON\.parse|RegExp|Set|TextDecoder|unpack|Buffer\.concat|Schema\.\w+|(utf8\w*|UTF8|strict|parser|)\.decode|.*\.(unpack|subarray|splice|join|replace|split|filter|map|every|endsWith))$/

/** Calls that pass a failed assertion on, or report it with its stack trace. */
const PASSES_ON =
  /\b(rethrowAssertion|storageError|damageIn|readFailed|die|failCause|logAssertion|logError|logReadError|logDefect|reportDefect|Cause\.pretty|causeText)\b|\.stack\b|instanceof AssertionError/

/** The handlers that are safe for a reason that the check cannot see. */
const OTHER_HANDLERS: ReadonlyMap<string, readonly [count: number, reason: string]> = new Map([
  ["client/produce/LeaderLink.ts", [1, "the records of the partition die with the defect"]],
  ["core/config/ConfigProviders.ts", [1, "compiles a regular expression"]],
  ["schemas/registry/LazyVersion.ts", [1, "parses JSON"]],
  ["server/actor/Actor.ts", [1, "passes the cause to the supervisor"]],
  ["server/coordinator/CoordinatorLog.ts", [1, "fails the load with the stack trace"]],
  ["server/metadata/MetadataState.ts", [1, "the store actor logs the stack trace"]],
  ["server/metadata/MetadataStore.ts", [1, "the node does not start, and says why"]],
  ["server/metadata/RaftNode.ts", [1, "the node stops, and says why"]],
  ["server/network/Certificates.ts", [4, "libraries parse certificates"]],
  ["server/network/Connection.ts", [2, "closes the connection with the stack trace"]],
  ["server/network/Stores.ts", [2, "libraries parse key stores"]],
  ["server/security/OAuthBearer.ts", [1, "a library verifies the token"]],
  ["server/share/PartitionLog.ts", [3, "logs the stack trace"]]
])

const hides = ({ parameter, text, calls }: Handler): boolean =>
  !PASSES_ON.test(text) &&
  !(parameter !== "" && new RegExp(`throw (.* : )?${parameter}\\b(?!\\.)`).test(text)) &&
  !calls?.every((call) => FOREIGN.test(call))

export const catchProblems = (sources: ReadonlyArray<Source>): Problems =>
  sources
    .filter(({ path }) => !withinAny(path, UNCHECKED))
    .flatMap((source) => {
      const hiding = source.handlers.filter(hides)
      const [allowed] = OTHER_HANDLERS.get(source.path.replace(/packages\/|src\//g, "")) ?? [0]
      if (hiding.length === allowed) return []
      if (hiding.length < allowed) return [`OTHER_HANDLERS has an unused exception for ${source.path}.`]
      return hiding.map(
        ({ line }) => `${where(source, line)} may hide a failed assertion. Call rethrowAssertion or logAssertion in it.`
      )
    })
