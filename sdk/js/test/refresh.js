// React's Fast Refresh, which Vite uses for hot reloads. Import this file before react-dom.
import refresh from "react-refresh/runtime";

refresh.injectIntoGlobalHook(globalThis);

/** Replaces the component that was last loaded under this name. React remounts it if `hooks` has changed. */
export function hotLoad(name, Component, hooks = "") {
  refresh.setSignature(Component, hooks);
  refresh.register(Component, name);
  refresh.performReactRefresh();
  return Component;
}
