// An AbortSignal for a resource that is held until a deadline. A busy program keeps timers from firing, so the signal
// checks the deadline whenever it is inspected. In every other way it is Node's own signal, so any API that takes a
// signal accepts it.

const looks = new WeakMap<AbortSignal, () => void>()

function look(signal: AbortSignal): void {
  looks.get(signal)?.()
}

/**
 * A prototype whose methods check the deadline before they call those of AbortSignal. This class is never instantiated:
 * its prototype is attached to signals that an AbortController has created.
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
    // Check the deadline once the caller's synchronous code has finished, so that a listener is notified even if
    // nothing reads `aborted`.
    queueMicrotask(() => look(this))
  }
}
// Remove the `constructor` property, so that the signal's constructor is still AbortSignal. Some libraries recognize a
// signal by the name of its constructor.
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
