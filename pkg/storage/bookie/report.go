package bookie

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/pkg/sys/selfreport"
	"geminga/rpc/bookiepb"
)

// reportService passes on what the daemon says of itself.
type reportService struct {
	bookiepb.UnimplementedDaemonServer
	bookie *Bookie
}

func (s reportService) Report(_ context.Context, r *bookiepb.ReportRequest) (*bookiepb.ReportResponse, error) {
	report := s.bookie.opts.Report
	if report == nil {
		return nil, status.Error(codes.Unimplemented, "this bookie is embedded in another program")
	}
	var disks []selfreport.Disk
	for _, d := range s.bookie.Disks() {
		disks = append(disks, selfreport.Disk(d))
	}
	text, err := report(disks, r.Details)
	return &bookiepb.ReportResponse{Json: text}, err
}
