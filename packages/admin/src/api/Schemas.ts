/** The schemas of the admin calls, by call. */
import { type AdminRpc, AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"

type ByTag = { readonly [Call in AdminRpc as Call["_tag"]]: Call }

/**
 * Each call of `AdminRpcs` by its tag, with its `payloadSchema`, `successSchema` and `errorSchema`. Unlike
 * `AdminRpcs.requests`, it keeps the type of each call.
 */
export const AdminSchemas = Object.fromEntries(AdminRpcs.requests) as ByTag
