/**
 * Asks AWS's credential provider, in a thread that ends with its answer. In the main thread, the library would hold its memory
 * forever, block the event loop while it loads, and reach metadata services through the global agent, which may use a proxy.
 */
import { stat } from "node:fs/promises"
import { homedir } from "node:os"
import { Worker } from "node:worker_threads"
import type { Variables } from "@chronik-effect/platform/http/HttpProxy.ts"
import { codeOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Effect } from "effect"

/** A profile's `credential_process` may wait for its user. The requests have shorter timeouts. */
const ANSWER_MS_MAX = 60_000

export interface Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}

export interface AwsQuestion {
  /** If false, only the instance's metadata service is asked, because no setting shows whether it exists. */
  readonly needsCredentials: boolean
  /** The region of STS, unless `AWS_REGION` is set. */
  readonly region: string | undefined
}

export interface AwsProfile {
  readonly region?: string | undefined
  readonly endpoint?: string | undefined
  readonly addressing?: string | undefined
  /** The text of the CA bundle, which is empty if the file cannot be read. */
  readonly ca?: string | undefined
  /** Why the CA bundle cannot be decoded. */
  readonly invalidCa?: string | undefined
  readonly isFips?: boolean
  readonly isDualStack?: boolean
  readonly ignoresEndpoints?: boolean
  readonly hasRoleForKeys?: boolean
  readonly unsupported?: ReadonlyArray<string>
}

export interface AwsAnswer {
  /** `thread` means that the thread gave no answer. */
  readonly source:
    | "profile"
    | "webIdentity"
    | "container"
    | "instance"
    | "none"
    | "missingProfile"
    | "missingServices"
    | "missingFile"
    | "missingRole"
    | "invalidFile"
    | "thread"
  readonly profile?: AwsProfile
  readonly credentials?: Credentials
  readonly expiresAtMs?: number | undefined
  /** Never the library's message, which can quote a token, a response or a command line. */
  readonly problem?: string
  /** The error code of the library, or `timeout`. */
  readonly code?: string | undefined
  /** The status of the first request that failed, if it got a response. */
  readonly status?: number | undefined
}

/** Whether an `AwsProfile` may have any setting. If not, a process with keys needs no thread. */
export const hasAwsSettings = (variables: Variables): Effect.Effect<boolean> => {
  if (Object.keys(variables).some((name) => /^AWS_(CA|USE|IGNORE|MAX)_/.test(name))) return Effect.succeed(true)
  const path = variables.AWS_CONFIG_FILE || process.env.AWS_CONFIG_FILE || "~/.aws/config"
  return Effect.match(
    Effect.tryPromise(() => stat(path.replace(/^~(?=\/)/, () => variables.HOME || homedir()))),
    { onSuccess: ({ size }) => size > 0, onFailure: () => false }
  )
}

export const askAws = Effect.fnUntraced(function* (
  question: AwsQuestion,
  variables: Variables
): Effect.fn.Return<AwsAnswer> {
  const { awsThreadSource } = yield* Effect.promise(() => import("./AwsThreadSource.ts"))
  const env = Object.fromEntries(Object.entries({ ...process.env, ...variables }).filter(([, value]) => value?.trim()))
  const failed = (problem = "no answer"): Effect.Effect<AwsAnswer> => Effect.succeed({ source: "thread", problem })
  return yield* Effect.acquireUseRelease(
    Effect.try(
      () => new Worker(awsThreadSource, { workerData: question, env, execArgv: ["--no-warnings"], name: "aws" })
    ),
    (worker) =>
      Effect.callback<AwsAnswer>((resume) => {
        worker.on("message", (answer: AwsAnswer) => resume(Effect.succeed(answer)))
        worker.on("error", (error) => resume(failed(codeOf(error)))).on("exit", () => resume(failed()))
      }),
    (worker) => Effect.promise(() => worker.terminate())
  ).pipe(
    Effect.catch(({ cause }) => failed(codeOf(cause))),
    Effect.timeoutOrElse({ duration: ANSWER_MS_MAX, orElse: () => failed("timeout") })
  )
})
