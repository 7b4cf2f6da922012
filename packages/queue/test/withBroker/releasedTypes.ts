/** Programs for the queue's types in earlier releases. They do not run: `npm run typecheck` is their test. */
import {
  type ConnectOptions,
  connectQueue,
  type Handler,
  type Job,
  type Queue,
  type QueueOptions,
  type SaslOptions,
  type TlsOptions,
  type Worker,
  type WorkOptions
} from "chronik-effect/queue"
import { expectTypeOf } from "vitest"

declare const queue: Queue
declare const brokers: Array<string>
declare const pem: Uint8Array

// In 686dd80, `work` has one signature, PEM data is text, and `sasl` is a password.
type Work = <T = unknown>(topic: string, handler: Handler<T>, options?: WorkOptions<T>) => Promise<Worker>
void ([
  { ...queue, work: (topic, handler, options) => queue.work(topic, handler, options) },
  {
    ...queue,
    work: (topic, handler, options) => queue.work(topic, (job) => handler(job), { ...options, concurrency: 2 })
  },
  { ...queue, work: (...all) => queue.work(...all) },
  { ...queue, work: queue.work satisfies Work as Work }
] satisfies Array<Queue>)
void (<T>(run: Handler<T>, options: WorkOptions<T>) => queue.work("t", run, { ...options, format: "text" }))
void queue.work<unknown>("t", () => {}, { format: "bytes" })
void (({ sasl }: QueueOptions): string => (sasl ? sasl.username : "anonymous"))
void (({ sasl }: QueueOptions): SaslOptions | undefined => sasl)
void (({ ca, cert, key }: TlsOptions): Array<string | undefined> => [ca?.trim(), cert, key])
const checked = { brokers, sasl: { mechanism: "PLAIN", username: "a", password: "b" } } satisfies QueueOptions
void connectQueue(checked)

// In 4fcd69e, the format decides the value's type, and the options also hold bytes and a token callback.
void queue.work("t", ({ value }) => expectTypeOf(value).toBeUnknown())
void queue.work("t", ({ value }) => expectTypeOf(value).toBeString(), { format: "text" })
void queue.work("t", ({ value }) => expectTypeOf(value).toEqualTypeOf<Uint8Array>(), { format: "bytes" })
void queue.work("t", ({ value }) => expectTypeOf(value).toBeNumber(), { format: "text", parse: Number })
void queue.work("t", (job: Job<"a" | "b">) => job, { format: "text" })
void queue.work<number, "text">("t", ({ value }) => value + 1, { format: "text", parse: Number })
const tls: TlsOptions = { ca: [pem, "text"], cert: pem, key: pem, servername: "broker" }
const wide: QueueOptions = { brokers, tls, sasl: { mechanism: "OAUTHBEARER", token: async () => "token" } }
void connectQueue(wide)

// @ts-expect-error: the password is missing
void ({ brokers, sasl: { username: "a" } } satisfies ConnectOptions)
// @ts-expect-error: a number is no PEM data
void connectQueue({ brokers, tls: { ca: 1 } })
