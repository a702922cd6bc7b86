// The platform's AbortSignal for what is held for a time: a program that computes gives no timer a
// turn, so the signal looks whether the time is over before it says anything. It is Node's own in
// every other way, so all that takes signals takes it.

const looks = new WeakMap<AbortSignal, () => void>()

function look(signal: AbortSignal): void {
  looks.get(signal)?.()
}

/**
 * What stands before the platform's own methods. Its objects are made by AbortController, never by
 * this class.
 */
class Looking extends AbortSignal {
  override get aborted(): boolean {
    look(this)
    return super.aborted
  }

  override get reason(): unknown {
    look(this)
    return super.reason
  }

  override throwIfAborted(): void {
    look(this)
    super.throwIfAborted()
  }

  override addEventListener(...args: Parameters<AbortSignal['addEventListener']>): void {
    super.addEventListener(...args)
    // Who listens without asking first is told as well, once its own code has run.
    queueMicrotask(() => look(this))
  }
}
// Some libraries know a signal by the name of its constructor.
Reflect.deleteProperty(Looking.prototype, 'constructor')

/** A signal that calls `isOver` whenever it is asked; that aborts it, if so. */
export function deadlineAbortController(isOver: () => void): AbortController {
  const controller = new AbortController()
  looks.set(controller.signal, isOver)
  Object.setPrototypeOf(controller.signal, Looking.prototype)
  return controller
}
