/** The entry point `chronik-effect/testing/effect`. */
export * from "@chronik-effect/testkit/runners/effect.ts"
