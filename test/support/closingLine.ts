/**
 * A vitest reporter that ends every run with one plain line, `N passed, N failed, N skipped`, which any CI can read.
 * After that line, it names the missing programs for which tests were skipped.
 */
import type { Reporter, TestModule } from "vitest/node"

export default class ClosingLine implements Reporter {
  readonly #missing: ReadonlyArray<string>

  constructor(missing: ReadonlyArray<string>) {
    this.#missing = missing
  }

  onTestRunEnd(modules: ReadonlyArray<TestModule>, errors: ReadonlyArray<unknown>): void {
    const count = { passed: 0, failed: errors.length, skipped: 0, pending: 0 }
    for (const module of modules) {
      for (const test of module.children.allTests()) count[test.result().state]++
      if (module.errors().length > 0) count.failed++
    }
    process.stdout.write(`${count.passed} passed, ${count.failed} failed, ${count.skipped + count.pending} skipped\n`)
    const skipped = modules.flatMap((module) => [...module.children.allTests("skipped")])
    for (const name of this.#missing) {
      const { length } = skipped.filter(({ tags }) => tags.includes(name))
      if (length > 0) process.stdout.write(`Tests that were skipped because they need ${name}: ${length}\n`)
    }
  }
}
