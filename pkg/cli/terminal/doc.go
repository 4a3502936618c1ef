// Package terminal writes for people and for pipes: tables, JSON, progress and questions.
//
// Names, payloads and reasons come from other users. On a terminal a Stream shows their control characters as escapes such as
// \x1b, so that they cannot move the cursor, set a title or fill the clipboard. Into a pipe or a file it writes them byte for
// byte.
package terminal
