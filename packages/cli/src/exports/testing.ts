/** The entry point `chronik-effect/testing`. */
export * from "@chronik-effect/testkit/index.ts"
