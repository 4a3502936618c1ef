package admin

import "net/http"

// reply writes an answer, unless there is an error.
func reply(w http.ResponseWriter, v any, err error) error {
	if err == nil {
		writeJSON(w, http.StatusOK, v)
	}
	return err
}

// answer writes a list, unless there is an error.
func answer(w http.ResponseWriter) func([]string, error) error {
	return func(names []string, err error) error {
		return reply(w, append([]string{}, names...), err)
	}
}

// answerDone says that a change has been made, unless there is an error.
func answerDone(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}
