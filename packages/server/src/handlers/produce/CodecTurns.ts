/** Gives the codec pool the jobs of one request, one at a time, and holds the connection until the last one has ended. */
import type { CodecRunner } from "../../io/threads/CodecThread.ts"
import type { Request } from "../../network/RequestHandler.ts"

type Submit = CodecRunner["submit"]

export class CodecTurns {
  readonly #codecs: CodecRunner
  readonly #connection: Request["connection"]
  /** The pool has the first one. */
  readonly #jobs: Array<Parameters<Submit>> = []
  #unfinished = 0

  constructor(codecs: CodecRunner, connection: Request["connection"]) {
    this.#codecs = codecs
    this.#connection = connection
  }

  /** Call it in the socket's callback, and then call its result once. */
  reserve(): Submit {
    if (this.#unfinished++ === 0) this.#connection.hold()
    return (...job) => {
      if (this.#jobs.push(job) === 1) this.#submitFirst()
    }
  }

  #submitFirst(): void {
    const [job, done] = this.#jobs[0]!
    this.#codecs.submit(job, (result) => {
      this.#jobs.shift()
      if (this.#jobs.length > 0) this.#submitFirst()
      done(result)
      if (--this.#unfinished === 0) this.#connection.unhold()
    })
  }
}
