/** The entry point `chronik-effect/admin/promises`. */
export * from "@chronik-effect/admin/promises.ts"
