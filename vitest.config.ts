import { defineConfig } from "vitest/config"
import ClosingLine from "./test/support/closingLine.ts"

export default defineConfig({
  // What the published package exports, from its source.
  resolve: { alias: { "chronik-effect/testing": new URL("./packages/cli/src/testing.ts", import.meta.url).pathname } },
  test: {
    include: ["packages/*/test/**/*.test.ts", "test/**/*.test.ts"],
    // Projects of users, for other test runners: `npm run installed` runs them.
    exclude: ["**/node_modules/**", "test/install/projects/**"],
    // A limit for what hangs, not a measure: tests that start brokers share two cores.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
    pool: "forks",
    maxWorkers: 2,
    reporters: ["default", new ClosingLine()]
  }
})
