import { createRoot } from "react-dom/client";
import { App } from "./frame/App";
import "./styles/base.css";
import "./styles/frame.css";
import "./styles/parts.css";
import "./styles/pages.css";

const container = document.getElementById("app");
if (container) createRoot(container).render(<App />);
