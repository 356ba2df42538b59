import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

export default defineConfig({
  plugins: [react()],
  server: {
    watch: { ignored: ["**/.trunkline/**"] },
    fs: { deny: ["**/.*", "**/.trunkline/**", "**/.git/**", "*.{crt,pem,key,env}"] }, // never serve secrets or the saved rooms
  },
  build: { outDir: "dist/web" },
  ssr: { noExternal: true }, // the built backend needs no node_modules
});
