package functions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"slices"
	"strconv"
	"time"

	"geminga/pkg/broker/packages"
	"geminga/pkg/observe/health"
	"geminga/pkg/sys/textfile"
)

// ErrBadRequest is wrapped by the reason why a request cannot be understood.
var ErrBadRequest = errors.New("bad request")

const maxMetadataBytes = 64 << 10

// Packages serves the package service.
type Packages struct{ Store *packages.Store }

// withTransferTime lifts the deadlines that are meant for small requests.
func withTransferTime(w http.ResponseWriter, r *http.Request) (context.Context, context.CancelFunc) {
	end, connection := time.Now().Add(packages.TransferTime), http.NewResponseController(w)
	_ = connection.SetReadDeadline(end) // a writer without deadlines has none to lift
	_ = connection.SetWriteDeadline(end)
	return context.WithDeadline(r.Context(), end)
}

// breakAnswer closes the connection. Else the caller could take a part of the answer for all of it.
func breakAnswer(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
}

// Upload takes a form with the parts file and metadata, in any order.
func (a Packages) Upload(name packages.Name, w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := withTransferTime(w, r)
	defer cancel()
	form, err := r.MultipartReader()
	if err != nil {
		return fmt.Errorf("%w: the body must be a form with the parts file and metadata: %w", ErrBadRequest, err)
	}
	upload, err := a.Store.Begin(ctx, name)
	if err != nil {
		_, _ = io.Copy(io.Discard, r.Body) // Pulsar's client reads no answer until it has sent everything
		return err
	}
	defer upload.Discard(ctx)
	m, err := readForm(ctx, form, upload)
	if err == nil {
		err = upload.Commit(ctx, m)
	}
	return noContent(w, err)
}

func readForm(ctx context.Context, form *multipart.Reader, upload *packages.Upload) (m packages.Metadata, _ error) {
	for hasFile := false; ; {
		part, err := form.NextPart()
		switch {
		case err == io.EOF && hasFile: //nolint:errorlint // a body that was cut short gives an error that wraps io.EOF
			return m, nil
		case err == io.EOF: //nolint:errorlint // likewise
			return m, fmt.Errorf("%w: the form has no part with the name file", ErrBadRequest)
		case err != nil:
			return m, fmt.Errorf("%w: the form is damaged or cut short: %w", ErrBadRequest, err)
		case part.FormName() == "metadata":
			m, err = readMetadata(part)
		case part.FormName() == "file" && !hasFile:
			hasFile, err = true, upload.Write(ctx, part)
		default:
			err = fmt.Errorf("%w: the form must have one part file and may have metadata, but has %.40q", ErrBadRequest, part.FormName())
		}
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = fmt.Errorf("%w: the form is cut short: %w", ErrBadRequest, err)
		}
		if err != nil {
			return m, err
		}
	}
}

func readMetadata(r io.ReadCloser) (m packages.Metadata, _ error) {
	text, err := (&textfile.Body{ReadCloser: http.MaxBytesReader(nil, r, maxMetadataBytes)}).All()
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		return m, fmt.Errorf("%w: the metadata must be JSON of at most %d bytes: %w", ErrBadRequest, maxMetadataBytes, err)
	}
	return m, nil
}

// Download answers the file.
func (a Packages) Download(name packages.Name, w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := withTransferTime(w, r)
	defer cancel()
	p, err := a.Store.Get(ctx, name)
	if err != nil {
		return err
	}
	answer := &fileAnswer{to: w, size: p.Bytes}
	err = a.Store.Download(ctx, p, answer)
	if err != nil && answer.begun {
		breakAnswer(w)
		return nil // the status has been sent
	}
	return err
}

// fileAnswer sends its header with the first bytes, so that a ledger which cannot be read at all gives a status with a reason.
type fileAnswer struct {
	to    http.ResponseWriter
	size  int64
	begun bool
}

func (f *fileAnswer) Write(data []byte) (int, error) {
	if !f.begun {
		f.begun = true
		f.to.Header().Set("Content-Type", "application/octet-stream")
		f.to.Header().Set("X-Content-Type-Options", "nosniff")
		f.to.Header().Set("Content-Length", strconv.FormatInt(f.size, 10))
	}
	return f.to.Write(data)
}

// Delete removes a version.
func (a Packages) Delete(name packages.Name, w http.ResponseWriter, r *http.Request) error {
	return noContent(w, a.Store.Delete(r.Context(), name))
}

// Metadata answers that of a version.
func (a Packages) Metadata(name packages.Name, w http.ResponseWriter, r *http.Request) error {
	p, err := a.Store.Get(r.Context(), name)
	if err == nil {
		health.WriteJSON(w, http.StatusOK, p.Metadata)
	}
	return err
}

// SetMetadata replaces it.
func (a Packages) SetMetadata(name packages.Name, w http.ResponseWriter, r *http.Request) error {
	m, err := readMetadata(r.Body)
	if err == nil {
		err = a.Store.SetMetadata(r.Context(), name, m)
	}
	return noContent(w, err)
}

// List answers the versions of a package, or the packages of a type if the name ends with that.
func (a Packages) List(start packages.Name, w http.ResponseWriter, r *http.Request) error {
	all, err := a.Store.List(r.Context(), start)
	if err != nil {
		return err
	}
	names := make([]string, len(all))
	for i, p := range all {
		names[i] = p.Name.Version
		if start.Package == "" {
			names[i] = p.Name.Package
		}
	}
	health.WriteJSON(w, http.StatusOK, slices.Compact(names))
	return nil
}

// Summary is a row of Packages.Summaries.
type Summary struct {
	URL   string `json:"url"`
	Bytes int64  `json:"bytes"`
	packages.Metadata
}

// Summaries answers all versions of a namespace with their sizes.
func (a Packages) Summaries(start packages.Name, w http.ResponseWriter, r *http.Request) error {
	all, err := a.Store.List(r.Context(), start)
	if err != nil {
		return err
	}
	rows := make([]Summary, len(all))
	for i, p := range all {
		rows[i] = Summary{p.Name.String(), p.Bytes, p.Metadata}
	}
	health.WriteJSON(w, http.StatusOK, rows)
	return nil
}

func noContent(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}
