import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/frame.css";
import "./styles/parts.css";
import "./styles/form.css";
import "./styles/plot.css";
import { render } from "preact";
import { App } from "./app.tsx";

const root = document.getElementById("app")!;
root.textContent = "";
render(<App />, root);
