/**
 * Says that a request's Basic credentials are a user's. A port without a key ignores any others, because they may be a
 * proxy's own.
 */
export const LOGIN_HEADER = "x-chronik-login"
