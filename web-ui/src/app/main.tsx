import "../styles/tokens.css";
import "../styles/base.css";
import "../styles/frame.css";
import "../styles/parts.css";
import "../styles/form.css";
import "../styles/search.css";
import "../styles/plot.css";
import { loaders } from "pages:loaders";
import { render } from "preact";
import { path } from "../base/router.tsx";
import { App } from "./app.tsx";

const root = document.getElementById("app")!;
root.textContent = "";
// Other sites may show /embed/ in a frame, so it must never become the page with its login.
if (path.peek().startsWith("/embed/"))
  void loaders["embed"]!().then(({ default: Embed }) => render(<Embed rest={[decodeURIComponent(path.peek().split("/")[2]!)]} />, root));
else render(<App />, root);
