/** The entry point `chronik-effect/testing/jest`. */
export * from "@chronik-effect/testkit/runners/jest.ts"
