// Preloaded with --require: shifts this process's wall clock by SKEW_MS.
const skewMs = Number(process.env.SKEW_MS)
const RealDate = Date
const now = () => RealDate.now() + skewMs
globalThis.Date = new Proxy(RealDate, {
  construct: (_, args, target) => Reflect.construct(RealDate, args.length === 0 ? [now()] : args, target),
  get: (_, name) => (name === 'now' ? now : RealDate[name]),
})
