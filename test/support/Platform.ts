/** Runs a synchronous function while this process reports another operating system. */
export function onPlatform<A>(platform: NodeJS.Platform, run: () => A): A {
  const real = process.platform
  Object.defineProperty(process, "platform", { value: platform })
  try {
    return run()
  } finally {
    Object.defineProperty(process, "platform", { value: real })
  }
}
