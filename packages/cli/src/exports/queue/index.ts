/** The entry point `chronik-effect/queue`. */
export * from "@chronik-effect/queue/index.ts"
