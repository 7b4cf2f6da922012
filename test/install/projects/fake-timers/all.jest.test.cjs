// By default, Jest fakes everything, including `process.nextTick` and `queueMicrotask`.
require("./scenarios.cjs")(test, {
  install: () => jest.useFakeTimers(),
  uninstall: () => jest.useRealTimers(),
  advance: (ms) => jest.advanceTimersByTime(ms),
  setDate: (ms) => jest.setSystemTime(ms)
})
