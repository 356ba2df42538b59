/// <reference types="vitepress/client" />

import "./style.css";

export { default } from "vitepress/theme-without-fonts";
