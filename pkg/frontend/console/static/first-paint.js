// This is no module, because modules run after the first paint, which would flash in the system's theme.
try {
  document.documentElement.dataset.theme = localStorage.getItem('geminga.theme') ?? '';
} catch {
  // Without storage the system's theme stays.
}
