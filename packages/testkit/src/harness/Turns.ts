/** Runs asynchronous steps one at a time, in the order of the calls. A step that fails does not affect the next one. */
export class Turns {
  #last: Promise<unknown> = Promise.resolve()

  take<A>(step: () => Promise<A>): Promise<A> {
    const result = this.#last.then(step)
    this.#last = Promise.allSettled([result])
    return result
  }
}
