// An AbortSignal for a resource that is held until a deadline. A busy program keeps timers from firing, so the signal
// checks the deadline whenever it is inspected. In every other way it is Node's own signal, so any API that takes a
// signal accepts it.

const looks = new WeakMap<AbortSignal, () => void>()

function look(signal: AbortSignal): void {
  looks.get(signal)?.()
}

/** A prototype that intercepts the platform's methods. AbortController creates the objects, never this class. */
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
    // Check the deadline once the caller's synchronous code has finished, so that a listener is notified even if
    // nothing reads `aborted`.
    queueMicrotask(() => look(this))
  }
}
// Some libraries recognize a signal by the name of its constructor.
Reflect.deleteProperty(Looking.prototype, 'constructor')

/**
 * Returns a controller whose signal calls `isOver` whenever it is inspected. `isOver` must abort the controller if the
 * deadline has passed.
 */
export function deadlineAbortController(isOver: () => void): AbortController {
  const controller = new AbortController()
  looks.set(controller.signal, isOver)
  Object.setPrototypeOf(controller.signal, Looking.prototype)
  return controller
}
