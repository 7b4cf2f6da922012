/** The entry point `chronik-effect/queue/effect`. */
export * from "@chronik-effect/queue/effect.ts"
