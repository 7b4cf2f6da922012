/**
 * The requests that wait on a connection: for their handler, for an earlier response, for the client to read, or for
 * the end of a throttle. The list is computed on demand from the connection's response queue.
 */
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { Recorded, Recorder } from "../observe/Recorder.ts"
import { At } from "../observe/Rows.ts"
import { IN_HANDLER, type PartitionName, type Wait } from "../observe/Waits.ts"
import { type IncomingRequest, RequestState } from "./IncomingRequest.ts"
import type { Connection, Throttle } from "./RequestHandler.ts"

export interface WaitingRequest {
  readonly apiKey: number
  readonly correlationId: number
  readonly clientId: string | null
  readonly receivedAtMicros: number
  readonly isLongPoll: boolean
  /** Returns the partition that the request waits for, or its log id, or undefined. */
  readonly partition: () => PartitionName | number | undefined
  readonly wait: () => Wait
}

const nameOf = ({ id, remoteAddress, remotePort }: Connection): string =>
  `connection ${id} from ${remoteAddress}:${remotePort}`

/** Describes a request whose response has not been sent. `first` is the oldest such request of its connection. */
export const pendingRequest = (request: IncomingRequest, first: IncomingRequest): WaitingRequest => {
  const { apiKey, correlationId, clientId, receivedAtMicros, handling } = request
  const isReady = request.state === RequestState.HELD
  return {
    apiKey,
    correlationId,
    clientId,
    receivedAtMicros,
    isLongPoll: !isReady && handling?.isLongPoll === true,
    partition: () => handling?.awaitedPartition(),
    wait: () =>
      isReady
        ? {
            stage: "order",
            by: nameOf(request.connection),
            text: `the response is ready, but must follow the response to correlation id ${first.correlationId}`
          }
        : (handling?.currentWait() ?? IN_HANDLER)
  }
}

interface WaitTexts {
  readonly stage: string
  /** Returns the text for the list of requests in flight. */
  readonly current: () => string
  /** Returns the text for the finished trace. */
  readonly past: () => string
}

export const unreadTexts = (unsentBytes: () => number): WaitTexts => ({
  stage: "send",
  current: () => `the client is not reading its responses; up to ${unsentBytes()} bytes are unsent`,
  past: () => "Waiting for the client to read the response"
})

export const throttleTexts = (throttle: Throttle): WaitTexts => ({
  stage: "throttle",
  current: () =>
    `the client has exceeded its ${throttle.quota} quota; its requests are not read for another ` +
    `${Math.max(0, Math.round((throttle.untilMicros - monotonicMicros()) / 1_000))} ms`,
  past: () => `Throttled by the ${throttle.quota} quota`
})

/** A wait that follows a response. It is attributed to the newest completed request of the connection. */
export class ResponseWait {
  readonly #connection: Connection
  readonly #recorder: Recorder
  readonly #texts: WaitTexts
  readonly #sinceMicros = monotonicMicros()
  #request: Recorded | undefined

  constructor(connection: Connection, recorder: Recorder, texts: WaitTexts) {
    this.#connection = connection
    this.#recorder = recorder
    this.#texts = texts
    if (texts.stage === "throttle") recorder.passages.throttling(connection, this.#sinceMicros)
  }

  /** Attributes the wait to the request that completed last. Call it after responses were written. */
  attribute(): void {
    this.#request = this.#recorder.newestOf(this.#connection.id) ?? this.#request
  }

  end(): void {
    if (this.#texts.stage === "throttle")
      this.#recorder.passages.throttled(this.#connection, this.#sinceMicros, monotonicMicros())
    if (this.#request === undefined) return
    const { row, clientId } = this.#request
    const wait = { stage: this.#texts.stage, by: `client ${clientId ?? "(unnamed)"}`, text: this.#texts.past() }
    this.#recorder.released(this.#request, wait, Math.max(row[At.responded]!, this.#sinceMicros), monotonicMicros())
  }

  waiting(): ReadonlyArray<WaitingRequest> {
    if (this.#request === undefined) return []
    const { row, clientId } = this.#request
    return [
      {
        apiKey: row[At.apiKey]!,
        correlationId: row[At.correlationId]!,
        clientId,
        receivedAtMicros: row[At.received]!,
        isLongPoll: false,
        partition: () => (row[At.logId]! < 0 ? undefined : row[At.logId]!),
        wait: () => ({ stage: this.#texts.stage, by: nameOf(this.#connection), text: this.#texts.current() })
      }
    ]
  }
}
