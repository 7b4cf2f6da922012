/** The entry point `chronik-effect/testing/vitest`. */
export * from "@chronik-effect/testkit/runners/vitest.ts"
