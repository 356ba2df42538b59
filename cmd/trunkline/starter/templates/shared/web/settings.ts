// The page's node and app. A built page needs neither variable: its node serves it, and deploy/setup.sh creates the app with this ID.
export const settings = {
  nodes: new URL(import.meta.env.VITE_NODE_URL ?? "/", location.href).href,
  app: import.meta.env.VITE_APP_ID ?? "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736",
};
