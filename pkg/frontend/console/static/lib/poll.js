/**
 * Runs work as soon as the caller has returned, and again some time after each run has ended, until signal aborts. It rests while the tab is hidden.
 * The function that it returns starts a run at once, and aborts the one that is under way.
 * @param {AbortSignal} signal
 * @param {number | (() => number)} pause milliseconds between two runs
 * @param {(signal: AbortSignal) => Promise<void>} work
 * @param {(error: unknown) => void} report gets the error of each run, or undefined
 */
export function poll(signal, pause, work, report) {
  let timer = 0;
  let running = new AbortController();

  function stop() {
    clearTimeout(timer);
    running.abort();
  }

  async function run() {
    stop();
    if (signal.aborted || document.hidden) return;
    const mine = (running = new AbortController());
    const began = performance.now();
    const error = await work(mine.signal).catch((/** @type {unknown} */ thrown) => thrown);
    if (mine.signal.aborted) return;
    report(error);
    // A broker that answers slowly is busy, and is asked less often.
    timer = window.setTimeout(run, Math.max(typeof pause === 'number' ? pause : pause(), Math.min(4 * (performance.now() - began), 15_000)));
  }

  signal.addEventListener('abort', stop);
  document.addEventListener('visibilitychange', run, { signal });
  queueMicrotask(run);
  return () => void run();
}

/**
 * @param {() => void} work
 * @param {number} [wait] milliseconds without a call
 */
export function debounce(work, wait = 150) {
  let timer = 0;
  return () => {
    clearTimeout(timer);
    timer = window.setTimeout(work, wait);
  };
}
