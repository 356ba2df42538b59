import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

export default defineConfig({
  plugins: [react()],
  base: "./", // the built page works in any folder of a host
  server: { port: Number(process.env.PORT ?? 5173), watch: { ignored: ["**/.trunkline/**"] } },
  build: { outDir: "dist/web" },
  ssr: { noExternal: true }, // the built backend needs no node_modules
});
